// Small appends to random files at a fixed rate, and three ways to acknowledge them.
#define _GNU_SOURCE
#include "CBaseline.h"
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { blockByteCount = 4096, groupByteCount = 1 << 20, syncThreadCount = 16, none = -1 };

typedef struct {
    int64_t position;
    /// The newest append that no sync covers yet. The file is in the queue exactly while there is one.
    int64_t unsynced;
} scattered_file;

typedef struct {
    const dmq_scatter_plan *plan;
    const int *descriptors;
    scattered_file *files;
    uint64_t *latencies;
    uint64_t start;
    uint64_t random;
    /// The records of one group, aligned for O_DIRECT.
    unsigned char *group;
    int64_t journalPosition;

    /// Guards `unsynced` of the files and all that follows.
    pthread_mutex_t lock;
    pthread_cond_t hasWork;
    /// For each append, the previous unsynced one of its file.
    int64_t *previous;
    /// A ring of the files that wait for a sync.
    int *queue;
    uint64_t queued, taken;
    int isOver;
    int syncError;
} scatter;

static int write_whole(int file, const void *bytes, size_t byteCount, int64_t position) {
    ssize_t written = pwrite(file, bytes, byteCount, position);
    if (written == (ssize_t)byteCount) return 0;
    if (written >= 0) errno = ENOSPC;
    return -1;
}

static size_t whole_blocks(size_t byteCount) {
    return (byteCount + blockByteCount - 1) / blockByteCount * blockByteCount;
}

/// Not zeros, which a virtual disk may skip.
static unsigned char *make_group(void) {
    unsigned char *group = aligned_alloc(blockByteCount, groupByteCount);
    if (group) memset(group, 'x', groupByteCount);
    return group;
}

int dmq_journal_create(const char *path, int mebibytes) {
    int flags = O_RDWR | O_CREAT | O_DSYNC | O_CLOEXEC;
    int journal = open(path, flags | O_DIRECT, 0644);
    if (journal < 0 && errno == EINVAL) journal = open(path, flags, 0644);
    if (journal < 0) return -1;
    unsigned char *group = make_group();
    int result = group ? 0 : -1;
    for (int number = 0; number < mebibytes && result == 0; number++) {
        result = write_whole(journal, group, groupByteCount, (int64_t)number * groupByteCount);
    }
    free(group);
    if (result == 0) return journal;
    close(journal);
    return -1;
}

static uint64_t due(const scatter *run, uint64_t number) { return run->start + number * run->plan->interval; }

// MARK: A sync of each file

static void *sync_files(void *argument) {
    scatter *run = argument;
    pthread_mutex_lock(&run->lock);
    while (run->taken < run->queued || !run->isOver) {
        if (run->taken == run->queued) {
            pthread_cond_wait(&run->hasWork, &run->lock);
            continue;
        }
        int file = run->queue[run->taken++ % (uint64_t)run->plan->fileCount];
        int64_t append = run->files[file].unsynced;
        run->files[file].unsynced = none;
        pthread_mutex_unlock(&run->lock);
        int error = fdatasync(run->descriptors[file]) == 0 ? 0 : errno;
        uint64_t now = dmq_nanoseconds();
        for (; append != none; append = run->previous[append]) {
            run->latencies[append] = now - due(run, (uint64_t)append);
        }
        pthread_mutex_lock(&run->lock);
        if (error != 0) run->syncError = error;
    }
    pthread_mutex_unlock(&run->lock);
    return NULL;
}

static void request_sync(scatter *run, int file, uint64_t append) {
    pthread_mutex_lock(&run->lock);
    run->previous[append] = run->files[file].unsynced;
    if (run->files[file].unsynced == none) {
        run->queue[run->queued++ % (uint64_t)run->plan->fileCount] = file;
        pthread_cond_signal(&run->hasWork);
    }
    run->files[file].unsynced = (int64_t)append;
    pthread_mutex_unlock(&run->lock);
}

// MARK: Appending

static int write_journal(scatter *run, size_t byteCount) {
    size_t padded = whole_blocks(byteCount);
    int64_t end = (int64_t)run->plan->journalMebibytes * groupByteCount;
    if (run->journalPosition + (int64_t)padded > end) run->journalPosition = 0;
    if (write_whole(run->plan->journal, run->group, padded, run->journalPosition) != 0) return -1;
    run->journalPosition += (int64_t)padded;
    return 0;
}

/// Appends records `first` up to `end`, and acknowledges them or hands them to the sync threads.
static int append_group(scatter *run, uint64_t first, uint64_t end) {
    const dmq_scatter_plan *plan = run->plan;
    for (uint64_t number = first; number < end; number++) {
        // Knuth's linear congruential generator; its high bits are the random ones.
        run->random = run->random * 6364136223846793005u + 1442695040888963407u;
        int file = (int)((run->random >> 33) % (uint64_t)plan->fileCount);
        const unsigned char *record = run->group + (number - first) * plan->recordByteCount;
        int64_t position = run->files[file].position;
        if (write_whole(run->descriptors[file], record, plan->recordByteCount, position) != 0) return -1;
        run->files[file].position += (int64_t)plan->recordByteCount;
        if (plan->method == dmq_scatter_syncs) request_sync(run, file, number);
    }
    if (plan->method == dmq_scatter_syncs) return 0;
    size_t byteCount = (end - first) * plan->recordByteCount;
    if (plan->method == dmq_scatter_journal && write_journal(run, byteCount) != 0) return -1;
    uint64_t now = dmq_nanoseconds();
    for (uint64_t number = first; number < end; number++) run->latencies[number] = now - due(run, number);
    return 0;
}

static int append_all(scatter *run) {
    const dmq_scatter_plan *plan = run->plan;
    uint64_t groupLimit = groupByteCount / plan->recordByteCount;
    for (uint64_t first = 0; first < plan->count;) {
        uint64_t now = dmq_nanoseconds();
        if (now < due(run, first)) {
            dmq_nap(due(run, first) - now);
            continue;
        }
        uint64_t end = (now - run->start) / plan->interval + 1;
        if (end > plan->count) end = plan->count;
        if (end > first + groupLimit) end = first + groupLimit;
        if (append_group(run, first, end) != 0) return -1;
        first = end;
    }
    return 0;
}

/// Returns 0 or an error number.
static int append_with_threads(scatter *run, int threadCount) {
    pthread_t threads[syncThreadCount];
    int running = 0, error = 0;
    while (running < threadCount && error == 0) {
        error = pthread_create(&threads[running], NULL, sync_files, run);
        if (error == 0) running++;
    }
    run->start = dmq_nanoseconds();
    if (error == 0 && append_all(run) != 0) error = errno;
    pthread_mutex_lock(&run->lock);
    run->isOver = 1;
    pthread_cond_broadcast(&run->hasWork);
    pthread_mutex_unlock(&run->lock);
    for (int number = 0; number < running; number++) pthread_join(threads[number], NULL);
    return error != 0 ? error : run->syncError;
}

int dmq_baseline_scatter(const int *files, const dmq_scatter_plan *plan, uint64_t *latencies) {
    errno = EINVAL;
    if (plan->fileCount < 1 || plan->interval == 0) return -1;
    if (plan->recordByteCount == 0 || plan->recordByteCount > groupByteCount) return -1;
    scatter run = {
        .plan = plan,
        .descriptors = files,
        .files = calloc((size_t)plan->fileCount, sizeof(scattered_file)),
        .latencies = latencies,
        .group = make_group(),
        .lock = PTHREAD_MUTEX_INITIALIZER,
        .hasWork = PTHREAD_COND_INITIALIZER,
        .previous = calloc(plan->count, sizeof(int64_t)),
        .queue = calloc((size_t)plan->fileCount, sizeof(int)),
    };
    int error = ENOMEM;
    if (run.files && run.group && run.previous && run.queue) {
        for (int file = 0; file < plan->fileCount; file++) run.files[file].unsynced = none;
        error = append_with_threads(&run, plan->method == dmq_scatter_syncs ? syncThreadCount : 0);
    }
    for (int file = 0; plan->method == dmq_scatter_journal && error == 0 && file < plan->fileCount; file++) {
        if (fdatasync(files[file]) != 0) error = errno;
    }
    free(run.files);
    free(run.group);
    free(run.previous);
    free(run.queue);
    errno = error;
    return error == 0 ? 0 : -1;
}
