/* version: the release and the commit that this program was built from. Layer 1. */
#ifndef COMMON_VERSION_H
#define COMMON_VERSION_H

#define VERSION_NUMBER_BYTES 32U
/* What releases 0.1.0, 0.2.0 and 0.3.0 all report. */
#define VERSION_NUMBER_EARLY "0.1.0"

/* "0.4.0" */
const char *version_number(void);
/* "0.4.0 (commit 1b0a904d)" */
const char *version_with_commit(void);

#endif
