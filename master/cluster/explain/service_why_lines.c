#include "service_why_lines.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define WHY_LINE_BYTES 320u

static char *why_text(struct why *why, const char *fmt, va_list args)
{
    char line[WHY_LINE_BYTES];
    vsnprintf(line, sizeof(line), fmt, args);
    char *copy = op_copy_text(why->op, line);
    return copy != NULL ? copy : (char *)(uintptr_t) "";
}

void why_fact(struct why *why, const char *name, const char *fmt, ...)
{
    Gfs__WhyFact *fact = op_make_message(why->op, &gfs__why_fact__descriptor);
    if (fact == NULL || why->reply->n_facts == WHY_LINES_MAX) {
        return;
    }
    va_list args;
    va_start(args, fmt);
    char *text = why_text(why, fmt, args);
    va_end(args);
    fact->name = (char *)(uintptr_t)name;
    fact->value = (ProtobufCBinaryData){.len = strlen(text), .data = (uint8_t *)text};
    why->reply->facts[why->reply->n_facts++] = fact;
}

static void why_add(struct why *why, char **list, size_t *inout_count, const char *fmt,
                    va_list args)
{
    if (*inout_count < WHY_LINES_MAX) {
        list[(*inout_count)++] = why_text(why, fmt, args);
    }
}

void why_planned(struct why *why, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    why_add(why, why->reply->planned, &why->reply->n_planned, fmt, args);
    va_end(args);
}

void why_blocked(struct why *why, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    why_add(why, why->reply->blocked, &why->reply->n_blocked, fmt, args);
    va_end(args);
}

void why_verdict(struct why *why, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    why->reply->verdict = why_text(why, fmt, args);
    va_end(args);
}

bool why_init(struct why *why, struct op *op)
{
    *why = (struct why){.op = op, .reply = op->reply};
    why->reply->facts = op_alloc(op, WHY_LINES_MAX, sizeof(Gfs__WhyFact *));
    why->reply->planned = op_alloc(op, WHY_LINES_MAX, sizeof(char *));
    why->reply->blocked = op_alloc(op, WHY_LINES_MAX, sizeof(char *));
    why->reply->chunks = op_alloc(op, WHY_CHUNKS_MAX, sizeof(Gfs__CheckedChunk *));
    why->reply->history = op_alloc(op, WHY_HISTORY_MAX, sizeof(Gfs__Event *));
    return op->err == GFS_OK;
}
