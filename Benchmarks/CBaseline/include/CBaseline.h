// The least that the work of the storage engine needs, in C, and what measuring needs of the operating
// system.
//
// Each figure of dmq-bench is printed as a ratio to one of these, run in turn with it in the same process:
// the same bytes, the same checksum routine, the same file system, pages of the same kind. Nothing here
// knows what a log is beyond that: no offsets, no indexes, no errors but "it failed" (-1, with errno set).
#pragma once
#include "CSmallBatches.h"
#include "CVolume.h"
#include <stddef.h>
#include <stdint.h>

// MARK: Measuring

/// Processor time in nanoseconds, and times that the kernel took the processor away.
typedef struct {
    /// Exact; its two parts need not add up to it, as the kernel tells them apart by sampling.
    uint64_t total;
    uint64_t user;
    uint64_t system;
    uint64_t involuntarySwitches;
} dmq_processor_time;

/// Of the whole process, kernel workers that serve its rings included.
dmq_processor_time dmq_process_time(void);

/// CLOCK_MONOTONIC in nanoseconds.
uint64_t dmq_nanoseconds(void);

/// Writes into `byteCount` bytes of fresh memory and gives them back, so that the host has backed them
/// before anything is timed: a virtual machine's first touch of a page is slow.
int dmq_touch_memory(size_t byteCount);

/// Keeps a file in the page cache until this process ends. Does nothing if the process may not lock so much
/// memory.
void dmq_pin_file(const char *path);

/// How many threads wanted a processor at once, on average over the last minute.
double dmq_load_average(void);

/// Writes to standard error.
void dmq_show(const char *text);

/// Why the last call here failed (errno), in words.
const char *dmq_error_text(void);

/// Hands on what is in the buffer of standard output.
void dmq_flush_output(void);

/// Does nothing for so long.
void dmq_nap(uint64_t nanoseconds);

/// Ends the process.
_Noreturn void dmq_exit(int status);

// MARK: Batches

/// Copies of the batches that producers sent, each page aligned, and how they are handed out: one after the
/// other, again and again, as from socket buffers.
typedef struct dmq_batches dmq_batches;

dmq_batches *dmq_batches_make(int capacity);
int dmq_batches_add(dmq_batches *batches, const void *bytes, size_t byteCount);
void dmq_batches_free(dmq_batches *batches);

// MARK: Appending

/// How to append.
typedef struct {
    /// Batches in all.
    uint64_t batchCount;
    /// Batches that go into one write, and share one sync; at most 1024.
    int group;
    /// Non-zero: fdatasync after each write.
    int syncs;
    /// Non-zero: fallocate so many bytes ahead of the writes.
    int64_t allocationStep;
} dmq_append_plan;

/// What came of it. Latencies are one entry a batch and one a sync, in nanoseconds.
typedef struct {
    uint64_t byteCount;
    uint64_t syncCount;
    /// Of the checksums, so that computing them cannot be left out.
    uint64_t hash;
} dmq_append_outcome;

/// Opens a file to append to; `keeps` non-zero leaves what is in it to be overwritten.
int dmq_baseline_open(const char *path, int keeps);
void dmq_baseline_close(int file);

/// fdatasync.
int dmq_baseline_sync(int file);

/// For each batch: checks its CRC-32C and sets its base offset; for each group: one pwritev to the next file
/// in turn, one fdatasync where asked.
///
/// - `written`: room for a latency a batch, from its turn to its group's end; may be null.
/// - `synced`: room for a latency a sync, `batchCount` of them; may be null.
int dmq_baseline_append(
    const int *files, int fileCount, const dmq_batches *batches, const dmq_append_plan *plan,
    uint64_t *written, uint64_t *synced, dmq_append_outcome *outcome);

// MARK: Appending to many files

/// When an append counts as acknowledged.
typedef enum {
    /// When it is written to the page cache.
    dmq_scatter_cache,
    /// After an fdatasync of its file. 16 threads sync; the appends that wait for a file share one sync.
    dmq_scatter_syncs,
    /// After a write to the journal, which all waiting appends share. The files are synced once, at the end.
    dmq_scatter_journal,
} dmq_scatter_method;

typedef struct {
    dmq_scatter_method method;
    int fileCount;
    /// Appends in all.
    uint64_t count;
    /// Nanoseconds between two appends.
    uint64_t interval;
    /// At most 1 MiB.
    size_t recordByteCount;
    /// For `dmq_scatter_journal`: from `dmq_journal_create`. It is overwritten in a circle.
    int journal;
    int journalMebibytes;
} dmq_scatter_plan;

/// Opens a file with O_DSYNC, and with O_DIRECT if the file system has it. All its blocks are written, so
/// that later writes change no metadata.
int dmq_journal_create(const char *path, int mebibytes);

/// Appends each record to a random one of `files` when it is due.
///
/// - `latencies`: room for one an append, from when it was due until it is acknowledged.
int dmq_baseline_scatter(const int *files, const dmq_scatter_plan *plan, uint64_t *latencies);

// MARK: Recovering

/// Reads a segment from its start to its end, `windowByteCount` at a time, and checks the CRC of each batch.
/// Returns the bytes of sound batches, -1 on failure; `hash` gets what the checksums add up to.
int64_t dmq_baseline_recover(const char *path, size_t windowByteCount, uint64_t *hash);

// MARK: A broker

/// Serves Produce and Fetch requests like those of `dmq_load` on a port of its own at 127.0.0.1, which it
/// prints, until the process is killed: each batch is received, its CRC-32C checked, its base offset set,
/// written to the partition's file in `path` and answered; with `syncs` after one fdatasync a file for all
/// that came at once, all files at the same time. Answers with records are sent by sendfile. One thread
/// does all but the syncs. Returns -1 when it cannot go on.
int dmq_ceiling_serve(const char *path, int syncs);

/// A connection to a broker or to the ceiling, and the requests to send to either: real ones, made
/// beforehand, so that the client costs next to nothing. The topic is called "benchmark".
typedef struct dmq_load dmq_load;

/// Connects to 127.0.0.1; null on failure.
dmq_load *dmq_load_connect(int port);
void dmq_load_close(dmq_load *load);

/// Kafka's error code, where that is why something failed; else 0.
int dmq_load_error(const dmq_load *load);

/// Prepares a Produce request with a batch for any partition.
int dmq_load_add_to(dmq_load *load, uint32_t partition, const void *batch, size_t byteCount);

/// Sends `count` of the prepared requests in turn and waits for all answers, each of which must say that
/// there was no error.
///
/// - `inFlight`: requests without an answer at once, at most 256.
/// - `interval`: nanoseconds between two requests; 0 for as fast as it goes.
/// - `latencies`: room for one a request, from when it was due (or sent, without an interval) to its answer;
///   may be null.
int dmq_load_produce(dmq_load *load, uint64_t count, int inFlight, uint64_t interval, uint64_t *latencies);

/// How to read the partitions for which requests are prepared.
typedef struct {
    /// Bytes of each partition, whole batches.
    uint64_t byteCount;
    /// Of one answer.
    uint32_t maximumByteCount;
    /// Requests without an answer at once; of a partition there is one.
    int inFlight;
    /// All batches are alike.
    uint64_t batchByteCount;
    uint64_t batchRecordCount;
    /// Nothing more is requested from this time of `dmq_nanoseconds` on.
    uint64_t deadline;
} dmq_fetch_plan;

typedef struct {
    uint64_t answerCount;
    /// Of whole batches.
    uint64_t byteCount;
} dmq_fetch_outcome;

/// Reads the partitions from the beginning, one a request, in turn; the records are thrown away unseen.
///
/// - `latencies`: room for one an answer, at most one a batch; may be null.
int dmq_load_fetch(
    dmq_load *load, const dmq_fetch_plan *plan, uint64_t *latencies, dmq_fetch_outcome *outcome);

/// Asks for the metadata of all topics and waits for the answer.
int dmq_load_ask_metadata(dmq_load *load);

// MARK: Watching a log directory

typedef struct {
    /// Segments that appeared.
    uint64_t rollCount;
    /// Segments that were renamed or removed.
    uint64_t deletionCount;
    /// Writes of the file with the recovery points.
    uint64_t checkpointCount;
} dmq_log_changes;

/// Returns a descriptor for `dmq_baseline_close`.
int dmq_watch_open(void);

/// Watches the names in a directory, but not those in its subdirectories.
int dmq_watch_add(int watch, const char *directory);

/// Adds the changes since the last call. Fails with EOVERFLOW if the kernel's queue has dropped some.
int dmq_watch_count(int watch, dmq_log_changes *changes);

// MARK: Other processes

/// A program that was started; its standard output goes here, its errors where ours go. It ends with the
/// thread that started it at the latest.
typedef struct dmq_child dmq_child;

/// - `arguments`: the program's path and its arguments, with line ends between them.
dmq_child *dmq_child_start(const char *arguments);
int dmq_child_pid(const dmq_child *child);

/// The next line that it prints, without its end. The text is valid until the thread's next call.
const char *dmq_child_line(dmq_child *child);

/// The port of the first address at 127.0.0.1 that it prints; -1 when it ends before.
int dmq_child_port(dmq_child *child);

/// Waits until it has ended. Returns its exit status, or 128 and the signal that ended it.
int dmq_child_wait(dmq_child *child);

/// Asks it to end, or ends it without a warning, and waits.
int dmq_child_end(dmq_child *child, int isForced);

/// Processor time since it was started; its parts as the kernel samples them, in hundredths of a second.
int dmq_child_time(const dmq_child *child, dmq_processor_time *time);

/// Nanoseconds of processor time of all programs that were started and have been waited for.
uint64_t dmq_ended_children_time(void);

/// Path of the program that runs.
const char *dmq_own_path(void);
