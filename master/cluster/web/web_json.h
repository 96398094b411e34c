/*
 * web_json: protobuf messages as JSON, for the page. Floor 7, pure.
 *
 * The members are the fields of include/proto/. Texts and bytes have one character for each byte,
 * U+0000 to U+00FF, so that names that are not UTF-8 survive; UUIDs are written as such, enums by
 * name.
 */
#ifndef MASTER_WEB_JSON_H
#define MASTER_WEB_JSON_H

#include <protobuf-c/protobuf-c.h>
#include <stdio.h>

void web_json_text(FILE *out, const char *text, size_t bytes); /* with its quotes */
void web_json_write(FILE *out, const ProtobufCMessage *msg);

#endif
