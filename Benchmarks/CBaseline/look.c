#define _GNU_SOURCE
#include "CBaseline.h"
#include "CShims.h"
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

// Fields of a record batch, version 2.
enum { lengthAt = 8, lengthPrefix = 12, crcAt = 17, checksummedFrom = 21, headerByteCount = 61 };

static uint32_t big_endian_32(const unsigned char *bytes) {
    uint32_t value;
    memcpy(&value, bytes, sizeof value);
    return be32toh(value);
}

// MARK: Recovering

int64_t dmq_baseline_recover(const char *path, size_t windowByteCount, uint64_t *hash) {
    int64_t result = -1, position = 0;
    int file = open(path, O_RDONLY | O_CLOEXEC);
    unsigned char *window = aligned_alloc(4096, windowByteCount);
    if (file < 0 || !window) goto end;
    size_t have = 0, used = 0;
    uint64_t sum = 0;
    for (;;) {
        size_t left = have - used;
        size_t need = headerByteCount;
        if (left >= headerByteCount) need = (size_t)big_endian_32(window + used + lengthAt) + lengthPrefix;
        if (need < headerByteCount || need > windowByteCount) break;
        if (left < need) {
            memmove(window, window + used, left);
            ssize_t count = pread(file, window + left, windowByteCount - left, position + (int64_t)left);
            if (count < 0) goto end;
            have = left + (size_t)count;
            used = 0;
            if (count == 0) break;
            continue;
        }
        uint32_t crc = dmq_crc32c(0, window + used + checksummedFrom, need - checksummedFrom);
        if (crc != big_endian_32(window + used + crcAt)) break;
        sum = sum * 31 + crc;
        used += need;
        position += (int64_t)need;
    }
    *hash = sum;
    result = position;
end:
    free(window);
    if (file >= 0) close(file);
    return result;
}
