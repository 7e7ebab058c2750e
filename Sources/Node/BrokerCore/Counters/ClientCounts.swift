package import KafkaProtocol
internal import RecordFormat

/// The counters of one client. They have no references, so a table of them is copied like bytes.
package struct ClientCounts: Sendable {
    private var values = InlineArray<21, Int>(repeating: 0)

    package init() {}

    package subscript(counter: ClientCounter) -> Int {
        @inline(__always) get { values[counter.rawValue] }
        @inline(__always) set { values[counter.rawValue] = newValue }
    }

    package mutating func add(_ other: ClientCounts) {
        for index in values.indices { values[index] &+= other.values[index] }
    }

    @inline(__always)
    mutating func addRequest(_ api: APIKey?, byteCount: Int) {
        switch api {
        case .produce: self[.produceRequests] &+= 1
        case .fetch, .shareFetch: self[.fetchRequests] &+= 1
        case .offsetCommit: self[.commitRequests] &+= 1
        case .metadata: self[.metadataRequests] &+= 1
        default: self[.otherRequests] &+= 1
        }
        self[.receivedBytes] &+= byteCount &+ MessageWriter.lengthPrefixByteCount
    }

    /// - Parameter request: is not changed. Exclusive access spares the copy of its lists.
    @inline(__always)
    mutating func addProduce(_ request: inout FlatProduceRequest, _ frame: RawSpan) {
        addRequest(.produce, byteCount: frame.byteCount)
        self[request.acks < 0 ? .acksAll : request.acks == 0 ? .acksNone : .acksLeader] &+= 1
        for batch in request.batches {
            if let range = batch.records { addBatch(frame.extracting(range)) }
        }
    }

    @inline(__always)
    private mutating func addBatch(_ batch: RawSpan) {
        guard let summary = BatchSummary(batch) else { return }
        // The counters are in the order of the codecs' numbers.
        let index = ClientCounter.plainBatches.rawValue &+ Int(summary.codecNumber)
        if index <= ClientCounter.zstdBatches.rawValue { values[index] &+= 1 }
        self[.producedBytes] &+= batch.byteCount
        self[.producedRecords] &+= Int(max(summary.recordCount, 0))
    }
}
