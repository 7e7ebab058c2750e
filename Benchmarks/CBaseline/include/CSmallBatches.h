// The load and the baseline of `dmq-bench broker small-batches`. Part of CBaseline.h.
#pragma once
#include <stddef.h>
#include <stdint.h>

/// The most that all producers together may have in flight. The bare node's buffers have these sizes.
enum { dmq_flight_request_limit = 1 << 16, dmq_flight_byte_limit = 32 << 20 };

/// Runs one node of the baseline's cluster until the process is killed, with its files in `path`. Prints its
/// address once it has reached its peers. On failure it prints the reason and ends the process.
///
/// - `ports`: at 127.0.0.1; the node's own, then those of its peers.
_Noreturn void dmq_bare_serve(const char *path, int partitionCount, const int *ports, int nodeCount);

/// Producers whose requests have one batch for each of several random partitions. One thread runs them all.
typedef struct dmq_producers dmq_producers;

typedef struct {
    /// Node `n` leads the partitions, and serves the producers, whose number modulo `nodeCount` is `n`.
    int nodeCount;
    int partitionCount;
    int producerCount;
    /// Requests in flight for each producer.
    int inFlight;
    /// At most the number of partitions that a node leads.
    int batchesPerRequest;
} dmq_producers_plan;

typedef struct {
    size_t requestCount;
    /// Nanoseconds for each request. Valid until the next call with these producers.
    const uint64_t *latencies;
    /// Kafka's error code if a batch was refused, otherwise 0.
    int error;
} dmq_producers_outcome;

/// Connects the producers; null on failure.
///
/// - `ports`: one for each node.
/// - `producerIDs`: one for each producer, with epoch 0; -1 for a producer that is not idempotent.
/// - `batch`: has one record.
dmq_producers *dmq_producers_connect(
    dmq_producers_plan plan, const int *ports, const int64_t *producerIDs, const unsigned char *batch,
    size_t batchByteCount);

/// Sends requests for `duration` nanoseconds, and waits for all responses; -1 on failure.
///
/// - `interval`: nanoseconds between two requests, or 0 for no limit. With an interval, latency counts from
///   the time when a request was due.
int dmq_producers_run(
    dmq_producers *load, uint64_t duration, uint64_t interval, dmq_producers_outcome *outcome);

void dmq_producers_close(dmq_producers *load);
