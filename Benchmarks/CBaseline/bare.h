// The bare node does the least work that a synced, replicated append needs. It has no indexes, producer
// state, consumers or recovery. bare_node.c has its connections, and bare_store.c its files.
#pragma once
#include "small_frames.h"
#include <err.h>
#include <stdlib.h>

/// Ends the process if a call has failed: the figures of that run would mean nothing.
static inline void require(int hasSucceeded, const char *action) {
    if (!hasSucceeded) err(1, "the bare node cannot %s", action);
}

typedef struct {
    unsigned char *bytes;
    size_t count, capacity;
} buffer;

/// Makes room for `count` more bytes, and returns where they go.
static inline unsigned char *reserve(buffer *target, size_t count) {
    if (target->count + count > target->capacity) {
        target->capacity = 2 * target->count + count;
        target->bytes = realloc(target->bytes, target->capacity);
        require(target->bytes != NULL, "allocate a buffer");
    }
    return target->bytes + target->count;
}

static inline void append_bytes(buffer *target, const void *bytes, size_t count) {
    memcpy(reserve(target, count), bytes, count);
    target->count += count;
}

static inline void drop_first(buffer *target, size_t count) {
    target->count -= count;
    memmove(target->bytes, target->bytes + count, target->count);
}

/// Creates the files in the current directory. Returns an eventfd that signals each durable journal frame.
int dmq_store_open(int partitionCount);

/// Checks the entries of a request, sets their offsets, and queues them for the journal and their logs.
/// Returns the number of the frame that will hold them, counted from 1.
uint64_t dmq_store_append(unsigned char *entries, size_t byteCount);

/// Starts writing the queued entries as one frame, unless a write is in flight.
void dmq_store_start_frame(void);

/// To be called when the eventfd is readable. Returns the number of the last durable frame.
uint64_t dmq_store_finish_frame(void);
