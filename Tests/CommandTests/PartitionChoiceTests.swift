import CommandLineKit
import RecordFormat
import Testing

@testable import CommandSupport

@Suite("Topics and partitions on the command line")
struct PartitionChoiceTests {
    private func chosen(_ texts: String...) throws -> [String] {
        let choice = try PartitionChoice(texts)
        return ["a", "b"].flatMap { topic in (0..<3).map { TopicPartition(topic: topic, partition: $0) } }
            .filter(choice.contains).map { "\($0)" }
    }

    @Test("topics, partitions, and several of them")
    func choices() throws {
        #expect(try chosen().count == 6)
        #expect(try chosen("a") == ["a-0", "a-1", "a-2"])
        #expect(try chosen("a:1,2", "b:0") == ["a-1", "a-2", "b-0"])
        #expect(try chosen("a:1", "a:2") == ["a-1", "a-2"])
        #expect(try chosen("a:1", "a").count == 3)
        #expect(try chosen("a", "a:1").count == 3)
        for text in ["a:", "a:x", "a:-1", "a:1,"] {
            #expect(throws: CommandLineError.self) { try PartitionChoice([text]) }
        }
    }
}
