internal import Base
package import RaftController
package import RecordFormat

extension RequestContext {
    /// Logs the refusal of a command.
    package func note(_ event: StaticString, _ refusal: CommandRefusal, of partition: TopicPartition? = nil) {
        logRefusal(event) {
            (partition.map { [LogField("partition", $0)] } ?? [])
                + [LogField("error", refusal.code), LogField("reason", refusal.message)]
        }
    }
}

extension Array {
    /// Groups consecutive elements with equal keys, in their order.
    @inlinable
    package func grouped<Key: Equatable>(by key: (Element) -> Key) -> [(key: Key, elements: [Element])] {
        var groups: [(key: Key, elements: [Element])] = []
        for element in self {
            let key = key(element)
            if groups.last?.key == key {
                groups[groups.count - 1].elements.append(element)
            } else {
                groups.append((key, [element]))
            }
        }
        return groups
    }
}
