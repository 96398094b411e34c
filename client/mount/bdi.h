/* bdi: settings of the mount's backing device in sysfs. Floor 7. */
#ifndef MOUNT_BDI_H
#define MOUNT_BDI_H

#define BDI_READ_AHEAD_BYTES (4U << 20)

/* The kernel reads 128 KiB ahead, which the FUSE protocol can only lower. Does nothing
 * without root. REQUIRES: just mounted, and INIT is not answered yet. */
void bdi_raise_read_ahead(const char *mountpoint);

#endif
