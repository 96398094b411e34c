/* servers: what calls of gfs.h on chunkservers share with those that name them. Floor 6. */
#ifndef CLIENT_SERVERS_H
#define CLIENT_SERVERS_H

#include <protobuf-c/protobuf-c.h>

/* "" when it is no id. */
void servers_id_text(const ProtobufCBinaryData *id, char ret_text[37]);

#endif
