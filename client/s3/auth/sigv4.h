/* sigv4: AWS Signature Version 4, of requests, forms, chunks and trailers. Pure. */
#ifndef S3_SIGV4_H
#define S3_SIGV4_H

#include "authorization.h"
#include "client/s3/base/s3_base.h"

#define SIGV4_UNSIGNED_PAYLOAD "UNSIGNED-PAYLOAD"
#define SIGV4_EMPTY_SHA256     "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

/* Sets request->signer if the signature is in a header. */
enum s3_err sigv4_verify(struct request *request, const struct authorization *authorization,
                         const char *secret) GFS_MUST_CHECK;
/* Each signature covers the one before, so these are called in the order of the body. */
bool sigv4_verify_chunk(struct signer *signer, const struct checksum *sha256,
                        const char *signature);
bool sigv4_verify_trailer(struct signer *signer, const struct checksum *sha256,
                          const char *signature);

#endif
