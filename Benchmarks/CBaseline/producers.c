// The load of small batches. One request is prepared, and only its partitions and sequence numbers change,
// so the load costs little and its shape does not depend on the broker's speed.
#define _GNU_SOURCE
#include "small_frames.h"
#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <unistd.h>

enum { eventLimit = 256, requestMilliseconds = 30000, silenceMilliseconds = 60000, second = 1000000000 };

typedef struct {
    uint32_t partition;
    uint32_t nextSequence;
} destination;

typedef struct {
    int socket;
    int64_t id;
    /// The partitions that this producer's node leads, in changing order.
    destination *destinations;
    int destinationCount;
    /// Also the correlation IDs of the next request and the next response.
    uint32_t sentCount, answeredCount;
    /// When each request in flight was due, by its correlation ID modulo `inFlight`.
    uint64_t *dueTimes;
    unsigned char *input;
    size_t inputByteCount;
} producer;

struct dmq_producers {
    dmq_producers_plan plan;
    int poll, timer;
    unsigned seed;
    producer *producers;
    int connectedCount;
    unsigned char *request;
    size_t requestByteCount, batchByteCount;
    /// A ring that lists a producer once for each request that it may send now.
    producer **slots;
    size_t slotCount, firstSlot, freeSlotCount;
    uint64_t *latencies;
    size_t latencyCapacity;
};

static int fail(int reason) {
    errno = reason;
    return -1;
}

static void free_slot(dmq_producers *load, producer *owner) {
    load->slots[(load->firstSlot + load->freeSlotCount++) % load->slotCount] = owner;
}

// MARK: Preparing

static void prepare_request(dmq_producers *load, const unsigned char *batch) {
    unsigned char *to = put32(load->request, (uint32_t)(load->requestByteCount - sizeByteCount));
    to = put32(put16(put16(to, produceKey), requestVersion), 0);
    to = put_bytes(put16(to, nameByteCount), clientName, nameByteCount);
    // No transactional ID, and acks=all.
    to = put32(put16(put16(to, UINT16_MAX), UINT16_MAX), requestMilliseconds);
    to = put_bytes(put16(put32(to, 1), nameByteCount), topicName, nameByteCount);
    to = put32(to, (uint32_t)load->plan.batchesPerRequest);
    for (int index = 0; index < load->plan.batchesPerRequest; index++) {
        to = put_bytes(put32(put32(to, 0), (uint32_t)load->batchByteCount), batch, load->batchByteCount);
    }
}

static int connect_producer(dmq_producers *load, int node, int port, int64_t id) {
    const dmq_producers_plan *plan = &load->plan;
    int socket = dmq_connect(port);
    if (socket < 0) return -1;
    producer *new = &load->producers[load->connectedCount++];
    *new = (producer){
        .socket = socket,
        .id = id,
        .destinations = calloc((size_t)(plan->partitionCount / plan->nodeCount + 1), sizeof(destination)),
        .dueTimes = calloc((size_t)plan->inFlight, sizeof(uint64_t)),
        .input = calloc((size_t)plan->inFlight, response_byte_count(plan->batchesPerRequest)),
    };
    if (!new->destinations || !new->dueTimes || !new->input) return -1;
    for (int partition = node; partition < plan->partitionCount; partition += plan->nodeCount) {
        new->destinations[new->destinationCount++].partition = (uint32_t)partition;
    }
    return epoll_ctl(load->poll, EPOLL_CTL_ADD, socket, &(struct epoll_event){EPOLLIN, {.ptr = new}});
}

dmq_producers *dmq_producers_connect(
    dmq_producers_plan plan, const int *ports, const int64_t *producerIDs, const unsigned char *batch,
    size_t batchByteCount) {
    dmq_producers *load = malloc(sizeof *load);
    if (!load) return NULL;
    size_t byteCount = requestEntriesAt + (size_t)plan.batchesPerRequest * (entryBatchAt + batchByteCount);
    size_t slotCount = (size_t)(plan.producerCount * plan.inFlight);
    *load = (dmq_producers){
        .plan = plan,
        .poll = epoll_create1(EPOLL_CLOEXEC),
        .timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC),
        .seed = 1,
        .producers = calloc((size_t)plan.producerCount, sizeof(producer)),
        .request = malloc(byteCount),
        .requestByteCount = byteCount,
        .batchByteCount = batchByteCount,
        .slots = calloc(slotCount, sizeof(producer *)),
        .slotCount = slotCount,
    };
    struct epoll_event expiry = {EPOLLIN | EPOLLET, {.ptr = NULL}};
    int isReady = load->producers && load->request && load->slots &&
                  epoll_ctl(load->poll, EPOLL_CTL_ADD, load->timer, &expiry) == 0;
    for (int index = 0; isReady && index < plan.producerCount; index++) {
        int node = index % plan.nodeCount;
        isReady = connect_producer(load, node, ports[node], producerIDs[index]) == 0;
    }
    if (!isReady) {
        dmq_producers_close(load);
        return NULL;
    }
    prepare_request(load, batch);
    for (size_t slot = 0; slot < slotCount; slot++) {
        free_slot(load, &load->producers[slot % (size_t)plan.producerCount]);
    }
    return load;
}

void dmq_producers_close(dmq_producers *load) {
    for (int index = 0; index < load->connectedCount; index++) {
        close(load->producers[index].socket);
        free(load->producers[index].destinations);
        free(load->producers[index].dueTimes);
        free(load->producers[index].input);
    }
    if (load->poll >= 0) close(load->poll);
    if (load->timer >= 0) close(load->timer);
    free(load->producers);
    free(load->request);
    free(load->slots);
    free(load->latencies);
    free(load);
}

// MARK: Running

/// One step of a Fisher-Yates shuffle, so that no request names a partition twice.
static destination *pick_destination(producer *sender, int index, unsigned *seed) {
    destination *all = sender->destinations;
    int other = index + rand_r(seed) % (sender->destinationCount - index);
    destination picked = all[other];
    all[other] = all[index];
    all[index] = picked;
    return &all[index];
}

static int send_request(dmq_producers *load, uint64_t due) {
    producer *sender = load->slots[load->firstSlot++ % load->slotCount];
    load->freeSlotCount--;
    unsigned char *entry = load->request + requestEntriesAt;
    for (int index = 0; index < load->plan.batchesPerRequest; index++) {
        destination *picked = pick_destination(sender, index, &load->seed);
        unsigned char *batch = entry + entryBatchAt;
        put32(entry, picked->partition);
        if (sender->id >= 0) {
            put32(put16(put64(batch + batchProducerAt, (uint64_t)sender->id), 0), picked->nextSequence++);
            put32(batch + batchChecksumAt, batch_checksum(batch, load->batchByteCount));
        }
        entry = batch + load->batchByteCount;
    }
    put32(load->request + requestCorrelationAt, sender->sentCount);
    sender->dueTimes[sender->sentCount++ % (uint32_t)load->plan.inFlight] = due;
    return dmq_send_all(sender->socket, load->request, load->requestByteCount, 0);
}

static int record_latency(dmq_producers *load, uint64_t latency, dmq_producers_outcome *outcome) {
    if (outcome->requestCount == load->latencyCapacity) {
        size_t capacity = 2 * load->latencyCapacity + load->slotCount;
        uint64_t *larger = reallocarray(load->latencies, capacity, sizeof *larger);
        if (!larger) return -1;
        load->latencies = larger;
        load->latencyCapacity = capacity;
    }
    load->latencies[outcome->requestCount++] = latency;
    outcome->latencies = load->latencies;
    return 0;
}

static int receive_responses(dmq_producers *load, producer *sender, dmq_producers_outcome *outcome) {
    size_t byteCount = response_byte_count(load->plan.batchesPerRequest);
    size_t room = (size_t)load->plan.inFlight * byteCount - sender->inputByteCount;
    ssize_t count = recv(sender->socket, sender->input + sender->inputByteCount, room, MSG_DONTWAIT);
    if (count < 0) return errno == EAGAIN ? 0 : -1;
    if (count == 0) return fail(ECONNRESET);
    sender->inputByteCount += (size_t)count;
    uint64_t now = dmq_nanoseconds();
    const unsigned char *response = sender->input;
    for (; sender->inputByteCount >= byteCount; sender->inputByteCount -= byteCount, response += byteCount) {
        if (get32(response) != byteCount - sizeByteCount) return fail(EPROTO);
        if (get32(response + responseCorrelationAt) != sender->answeredCount) return fail(EPROTO);
        for (int index = 0; index < load->plan.batchesPerRequest; index++) {
            const unsigned char *result = response + responseResultsAt + index * resultByteCount;
            outcome->error = (int16_t)get16(result + resultErrorAt);
            if (outcome->error != 0) return fail(EPROTO);
        }
        uint64_t due = sender->dueTimes[sender->answeredCount++ % (uint32_t)load->plan.inFlight];
        if (record_latency(load, now - due, outcome) != 0) return -1;
        free_slot(load, sender);
    }
    memmove(sender->input, response, sender->inputByteCount);
    return 0;
}

/// Waits for responses or for the timer.
static int handle_events(dmq_producers *load, dmq_producers_outcome *outcome) {
    struct epoll_event events[eventLimit];
    int count = epoll_wait(load->poll, events, eventLimit, silenceMilliseconds);
    if (count < 0) return errno == EINTR ? 0 : -1;
    if (count == 0) return fail(ETIMEDOUT);
    for (int index = 0; index < count; index++) {
        producer *sender = events[index].data.ptr;
        if (sender && receive_responses(load, sender, outcome) != 0) return -1;
    }
    return 0;
}

int dmq_producers_run(
    dmq_producers *load, uint64_t duration, uint64_t interval, dmq_producers_outcome *outcome) {
    *outcome = (dmq_producers_outcome){0};
    uint64_t due = dmq_nanoseconds(), end = due + duration;
    for (uint64_t now = due; now < end; now = dmq_nanoseconds()) {
        for (; load->freeSlotCount > 0 && due <= now; due += interval) {
            if (send_request(load, interval > 0 ? due : now) != 0) return -1;
        }
        if (load->freeSlotCount > 0) {
            uint64_t next = due < end ? due : end;
            struct itimerspec expiry = {.it_value = {(time_t)(next / second), (long)(next % second)}};
            if (timerfd_settime(load->timer, TFD_TIMER_ABSTIME, &expiry, NULL) != 0) return -1;
        }
        if (handle_events(load, outcome) != 0) return -1;
    }
    while (load->freeSlotCount < load->slotCount) {
        if (handle_events(load, outcome) != 0) return -1;
    }
    return 0;
}
