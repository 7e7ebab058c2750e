// The layout of Produce version 3 with several partitions of one topic. Positions include the frame's size.
//
//   request    size 4, API key 2, version 2, correlation ID 4, client ID 11, transactional ID 2, acks 2,
//              time-out 4, topic count 4, topic 11, entry count 4, entries
//   entry      partition 4, length 4, record batch
//   response   size 4, correlation ID 4, topic count 4, topic 11, result count 4, results, throttle time 4
//   result     partition 4, error code 2, base offset 8, append time 8
#pragma once
#include "CShims.h"
#include "load.h"

enum {
    requestVersion = 3,
    requestCorrelationAt = 8,
    requestEntriesAt = 50,
    entryLengthAt = 4,
    entryBatchAt = 8,

    responseCorrelationAt = 4,
    responseResultsAt = 27,
    resultErrorAt = 4,
    resultByteCount = 22,
    throttleTimeByteCount = 4,

    batchChecksumAt = 17,
    batchChecksummedFrom = 21,
    /// The producer's ID, epoch and sequence number.
    batchProducerAt = 43,
    batchHeaderByteCount = 61,
};

static inline size_t response_byte_count(int batchCount) {
    return responseResultsAt + (size_t)batchCount * resultByteCount + throttleTimeByteCount;
}

static inline uint32_t batch_checksum(const unsigned char *batch, size_t byteCount) {
    return dmq_crc32c(0, batch + batchChecksummedFrom, byteCount - batchChecksummedFrom);
}
