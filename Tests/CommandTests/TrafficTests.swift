import Foundation
import Testing

/// `dmq-bench produce`, `consume`, `end-to-end` and `mixed`.
@Suite("dmq-bench against a broker")
struct TrafficTests {
    private func bench(_ broker: BrokerProcess, _ arguments: String...) throws -> Finished {
        try Programs.run(Programs.built("dmq-bench"), arguments + ["-b", broker.address])
    }

    private func number(_ result: NSDictionary, _ path: String...) -> Int? {
        var object = result
        for name in path.dropLast() { object = object[name] as? NSDictionary ?? [:] }
        return object[path[path.count - 1]] as? Int
    }

    @Test("what is written is read, record for record and byte for byte", arguments: ["none", "zstd"])
    func produceAndConsume(codec: String) throws {
        let broker = try BrokerProcess()
        let written = try bench(
            broker, "produce", "--records", "20000", "--record-bytes", "100", "--partitions", "3",
            "--warm-up",
            "0s", "-c", "2", "-z", codec, "--json")
        #expect(written.status == 0, "\(written.errors)")
        let result = try #require(try written.objects().first)
        #expect(number(result, "written", "records") == 20_000)
        #expect(number(result, "written", "bytes") == 2_000_000 && number(result, "failures") == 0)
        // A record in 64 of each of two threads is timed.
        #expect(number(result, "acknowledgementMicroseconds", "count") == 314)
        for consumers in ["1", "2"] {
            let read = try bench(broker, "consume", "-c", consumers, "--json")
            let counted = try #require(try read.objects().first)
            #expect(number(counted, "read", "records") == 20_000)
            #expect(number(counted, "read", "bytes") == 2_000_000)
        }
    }

    @Test("at a rate each record is timed, to the broker and back and all the way to a consumer")
    func endToEnd() throws {
        let broker = try BrokerProcess()
        let run = try bench(
            broker, "end-to-end", "--rate", "2000", "--records", "1000", "--warm-up", "100ms", "--json")
        let result = try #require(try run.objects().first, "\(run.errors)")
        #expect(run.status == 0)
        for flow in ["written", "read"] { #expect(number(result, flow, "records") == 1000) }
        for way in ["acknowledgement", "endToEnd"] {
            #expect(number(result, "\(way)Microseconds", "count") == 1000)
        }
        let mixed = try bench(
            broker, "mixed", "--producers", "3", "--consumers", "2", "--keys", "10", "--records", "3000",
            "--warm-up", "0s")
        #expect(mixed.status == 0 && mixed.text.contains("3,000 records"), "\(mixed.errors)")
    }

    @Test("a broker that is not there, a topic that is empty and options that cannot be are told")
    func refusals() throws {
        let broker = try BrokerProcess()
        try broker.dmq("topic", "create", "empty")
        let empty = try bench(broker, "consume", "-t", "empty")
        #expect(empty.status == 1 && empty.errors.contains("topic empty is empty"))
        let pid = try bench(broker, "produce", "--broker-pid", "999999999", "--records", "1")
        #expect(pid.status == 1 && pid.errors.contains("--broker-pid"))
        #expect(try bench(broker, "mixed", "--record-bytes", "4").status == 2)
        #expect(try bench(broker, "produce", "--codec", "zip").status == 2)
    }
}
