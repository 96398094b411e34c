/*
 * keys: the access keys of the S3 gateway, and the requests about them (decision 86). Public header
 * of master/objects/keys. Layer 6.
 */
#ifndef MASTER_SERVICE_KEYS_H
#define MASTER_SERVICE_KEYS_H

#include "key_accounts.h"
#include "key_requests.h"
#include "key_secret.h"
#include "key_table.h"

#endif
