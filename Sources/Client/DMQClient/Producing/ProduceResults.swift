internal import KafkaProtocol
internal import NodeLinks
internal import RecordFormat

extension Answer<ProduceResponse> {
    /// What the broker says about a batch.
    /// - Parameter next: the place after the previous result. With a broker that answers in the order of the
    ///   request, a thousand partitions then need no search.
    func result(of batch: ProducerBatch, _ next: inout Int) -> ProduceResponse.PartitionProduceResponse? {
        let partition = batch.queue.partition
        let topic = body.responses.first {
            version >= 13 ? $0.topicID == batch.topicID : $0.name == partition.topic
        }
        guard let results = topic?.partitionResponses else { return nil }
        let isNext = next < results.count && results[next].index == partition.partition
        guard let place = isNext ? next : results.firstIndex(where: { $0.index == partition.partition })
        else {
            return nil
        }
        next = place + 1
        return results[place]
    }
}
