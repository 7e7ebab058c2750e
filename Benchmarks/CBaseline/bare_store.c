// The files of a bare node. A batch is durable once it is in the journal, so each log keeps its tail in
// memory and writes it in large pieces. One thread writes the journal, and another syncs the logs.
#define _GNU_SOURCE
#include "bare.h"
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

enum {
    blockByteCount = 4096,
    /// A tail of this size is written to its log.
    tailByteCount = 32 << 10,
    journalByteCount = 256 << 20,
    /// All logs are written and synced after this much of the journal.
    checkpointByteCount = journalByteCount / 2,
};

typedef struct {
    int file;
    uint64_t endOffset;
    buffer tail;
} partition_log;

/// Entries, then their checksum, padded to whole blocks for O_DIRECT.
typedef struct {
    unsigned char *bytes;
    size_t entryByteCount;
} journal_frame;

static struct {
    partition_log *logs;
    uint32_t logCount;
    int journal, frameWritten;
    /// The journal's thread owns `writing` from `frameReady` until `frameWritten`.
    journal_frame queued, writing;
    uint64_t startedFrame, durableFrame;
    size_t bytesSinceCheckpoint;
    sem_t frameReady, checkpointDue;
} store;

static size_t padded_byte_count(size_t entryByteCount) {
    return (entryByteCount + sizeof(uint32_t) + blockByteCount - 1) / blockByteCount * blockByteCount;
}

static void *write_frames(void *unused) {
    size_t position = 0;
    while (TEMP_FAILURE_RETRY(sem_wait(&store.frameReady)) == 0) {
        journal_frame next = store.writing;
        size_t byteCount = padded_byte_count(next.entryByteCount);
        put32(next.bytes + next.entryByteCount, dmq_crc32c(0, next.bytes, next.entryByteCount));
        if (position + byteCount > journalByteCount) position = 0;
        ssize_t written = pwrite(store.journal, next.bytes, byteCount, (off_t)position);
        require(written == (ssize_t)byteCount, "write its journal");
        position += byteCount;
        require(eventfd_write(store.frameWritten, 1) == 0, "signal a frame");
    }
    return unused;
}

static void *sync_logs(void *unused) {
    while (TEMP_FAILURE_RETRY(sem_wait(&store.checkpointDue)) == 0) {
        for (uint32_t index = 0; index < store.logCount; index++) {
            require(fdatasync(store.logs[index].file) == 0, "sync a log");
        }
    }
    return unused;
}

static void start_thread(void *(*body)(void *), sem_t *signal) {
    pthread_t thread;
    sem_init(signal, 0, 0);
    errno = pthread_create(&thread, NULL, body, NULL);
    require(errno == 0, "start a thread");
}

int dmq_store_open(int partitionCount) {
    store.logCount = (uint32_t)partitionCount;
    store.logs = calloc(store.logCount, sizeof *store.logs);
    store.queued.bytes = aligned_alloc(blockByteCount, padded_byte_count(dmq_flight_byte_limit));
    store.writing.bytes = aligned_alloc(blockByteCount, padded_byte_count(dmq_flight_byte_limit));
    require(store.logs && store.queued.bytes && store.writing.bytes, "allocate its frames");
    int flags = O_CREAT | O_WRONLY | O_CLOEXEC;
    for (int index = 0; index < partitionCount; index++) {
        char name[16];
        snprintf(name, sizeof name, "%d.log", index);
        store.logs[index].file = open(name, flags | O_EXCL, 0600);
        require(store.logs[index].file >= 0, "create a log");
        reserve(&store.logs[index].tail, 2 * tailByteCount);
    }
    store.journal = open("journal", flags | O_EXCL | O_DSYNC, 0600);
    require(store.journal >= 0, "create its journal");
    // Some file systems have no direct I/O.
    require(fcntl(store.journal, F_SETFL, O_DIRECT) == 0 || errno == EINVAL, "select direct I/O");
    errno = posix_fallocate(store.journal, 0, journalByteCount);
    require(errno == 0, "allocate its journal");
    store.frameWritten = eventfd(0, EFD_CLOEXEC);
    require(store.frameWritten >= 0, "create an eventfd");
    start_thread(write_frames, &store.frameReady);
    start_thread(sync_logs, &store.checkpointDue);
    return store.frameWritten;
}

static void write_tail(partition_log *log) {
    if (log->tail.count == 0) return;
    require(write(log->file, log->tail.bytes, log->tail.count) == (ssize_t)log->tail.count, "write a log");
    log->tail.count = 0;
}

/// Returns the size of the entry, which must lie within `room` bytes.
static size_t append_entry(unsigned char *entry, size_t room) {
    size_t length = room < entryBatchAt ? 0 : get32(entry + entryLengthAt);
    unsigned char *batch = entry + entryBatchAt;
    if (length < batchHeaderByteCount || entryBatchAt + length > room || get32(entry) >= store.logCount ||
        batch_checksum(batch, length) != get32(batch + batchChecksumAt)) {
        errx(1, "the bare node got an invalid batch");
    }
    partition_log *log = &store.logs[get32(entry)];
    put64(batch, log->endOffset++);
    append_bytes(&log->tail, batch, length);
    if (log->tail.count >= tailByteCount) write_tail(log);
    return entryBatchAt + length;
}

uint64_t dmq_store_append(unsigned char *entries, size_t byteCount) {
    if (store.queued.entryByteCount + byteCount > dmq_flight_byte_limit) {
        errx(1, "the bare node has too many bytes in flight");
    }
    for (size_t used = 0; used < byteCount;) used += append_entry(entries + used, byteCount - used);
    memcpy(store.queued.bytes + store.queued.entryByteCount, entries, byteCount);
    store.queued.entryByteCount += byteCount;
    return store.startedFrame + 1;
}

void dmq_store_start_frame(void) {
    if (store.queued.entryByteCount == 0 || store.durableFrame < store.startedFrame) return;
    store.bytesSinceCheckpoint += padded_byte_count(store.queued.entryByteCount);
    journal_frame empty = {store.writing.bytes, 0};
    store.writing = store.queued;
    store.queued = empty;
    store.startedFrame++;
    sem_post(&store.frameReady);
    if (store.bytesSinceCheckpoint < checkpointByteCount) return;
    for (uint32_t index = 0; index < store.logCount; index++) write_tail(&store.logs[index]);
    store.bytesSinceCheckpoint = 0;
    sem_post(&store.checkpointDue);
}

uint64_t dmq_store_finish_frame(void) {
    eventfd_t count;
    require(eventfd_read(store.frameWritten, &count) == 0, "read its eventfd");
    return store.durableFrame += count;
}
