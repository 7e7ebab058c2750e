internal import Base
internal import RecordFormat

/// What members with a sticky assignor say about themselves in the user data of their subscription, in the
/// format of Kafka's Java client, big endian:
///
/// | assignor | bytes |
/// | --- | --- |
/// | `sticky` | a list of topics, then the generation (4), which old members leave out |
/// | `cooperative-sticky` | the generation (4); the partitions are in the subscription itself |
///
/// The list has a count (4), and for each topic the length of its name (2), the name, the count of partitions
/// (4) and their numbers (4 each).
enum StickyUserData {
    static func encode(_ owned: Set<TopicPartition>, generation: Int32) -> [UInt8] {
        var writer = ByteWriter()
        let topics = NameDictionary(grouping: owned, by: \.topic).sorted { $0.key < $1.key }
        writer.write(Int32(topics.count))
        for (topic, partitions) in topics {
            writer.write(Int16(topic.utf8.count))
            writer.write(utf8: topic)
            writer.write(Int32(partitions.count))
            for partition in partitions.map(\.partition).sorted() { writer.write(partition) }
        }
        writer.write(generation)
        return writer.bytes
    }

    /// - Returns: nil if another member has sent something else. It counts as a member without partitions
    ///   then.
    static func decode(_ bytes: [UInt8]) -> (owned: Set<TopicPartition>, generation: Int32)? {
        var reader = ByteReader(bytes.span.bytes)
        do throws(ByteReaderError) {
            var owned: Set<TopicPartition> = []
            for _ in 0..<(try count(&reader, smallestByteCount: 6)) {
                let length: Int16 = try reader.read()
                let name = [UInt8](copying: try reader.readBytes(Int(length)))
                guard let topic = String(validating: name, as: UTF8.self) else { return nil }
                for _ in 0..<(try count(&reader, smallestByteCount: 4)) {
                    owned.insert(TopicPartition(topic: topic, partition: try reader.read()))
                }
            }
            return (owned, reader.isAtEnd ? -1 : try reader.read())
        } catch {
            return nil
        }
    }

    /// Reads the count of a list, which cannot have more elements than bytes are left for.
    private static func count(
        _ reader: inout ByteReader, smallestByteCount: Int
    ) throws(ByteReaderError) -> Int {
        let position = reader.position
        let count: Int32 = try reader.read()
        if count < 0 { throw .negativeLength(position: position, length: Int(count)) }
        let needed = Int(count) * smallestByteCount
        if needed > reader.remaining {
            throw .underflow(position: position, have: reader.remaining, need: needed)
        }
        return Int(count)
    }

    static func encode(generation: Int32) -> [UInt8] {
        var writer = ByteWriter()
        writer.write(generation)
        return writer.bytes
    }

    static func decodeGeneration(_ bytes: [UInt8]) -> Int32? {
        var reader = ByteReader(bytes.span.bytes)
        return try? reader.read()
    }
}
