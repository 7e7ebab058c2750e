import RecordFormat
import Schemas

/// Each line is a call (method, path and body) or a record of `_schemas` (key and value).
let registryFuzzers = [Fuzzer(name: "schema-registry", seeds: { [Array(script.utf8)] }, run: fuzzRegistry)]

private let script = #"""
    {"keytype":"SCHEMA","subject":"a","version":1} {"id":2147483645,"schema":"\"int\""}
    POST subjects/a/versions {"schema":"\"long\"","metadata":{"tags":{"x":["y"]}}}
    PUT mode/b {"mode":"IMPORT"}
    POST subjects/b/versions {"id":7,"schema":"[]","references":[{"name":"a","subject":"a","version":1}]}
    PUT config/c {"alias":"a","compatibility":"FULL"}
    DELETE subjects/c/versions/2 {}
    {"keytype":"CLEAR_SUBJECT","subject":"a"} {}
    GET schemas/ids/7/versions {}
    """#

private func fuzzRegistry(_ input: [UInt8]) throws {
    var state = RegistryState()
    let site = RegistrySite(clusterID: "c", ids: IDSource(writer: "w", reservedID: 0, wasMirrored: false))
    for line in input.split(separator: 10) {
        let words = line.split(separator: 32, maxSplits: 2).map { Array($0) }
        guard words.count == 3 else {
            state.replay(
                Record(offset: .zero, timestamp: .none, key: words.first, value: words.dropFirst().first))
            continue
        }
        let path = words[1].split(separator: 47).map { String(decoding: $0, as: UTF8.self) }
        guard
            let call = try? RegistryCall(
                method: String(decoding: words[0], as: UTF8.self), path: path, body: words[2]),
            case .change(let change) = state.decide(call, .unlimited, site)
        else { continue }
        let before = state.skippedCount
        for (key, value) in change.records {
            state.replay(Record(offset: .zero, timestamp: .none, key: key, value: value))
        }
        if state.skippedCount != before { throw FuzzFailure("the registry cannot read its own record") }
    }
}
