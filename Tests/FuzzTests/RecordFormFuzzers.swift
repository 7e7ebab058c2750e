import RecordForm
import RecordFormat
import SchemaFormat
import TextFormats

/// A record that is accepted must come back unchanged from each spelling.
let recordFormFuzzers = [
    Fuzzer(name: "record-form", seeds: { lines.map { Array($0.utf8) } }, run: fuzzRecordForm)
]

private let guid = "00000000-0000-0000-0000-000000000007"
private let lines = [
    #"{"offset":1,"timestamp":-1,"key":"é\n","valueHex":"ff","headers":[{"keyBase64":"/w=="}]}"#,
    #"{"records":[{"key":[1.10],"value":null,"timestamp":"5m"},{"valueJson":"7","headers":{"a":null}}]}"#,
    #"{"valueHex":"000000000902","valueSchema":{"guid":"\#(guid)"},"key":4,"keySchemaId":7}"#,
    #"{"valueJson":1,"headers":[{"key":"__value_schema_id","valueHex":"0000000001"}]}"#,
]

private func fuzzRecordForm(_ input: [UInt8]) throws {
    let catalog = SchemaCatalog()
    let text = #"{"id":7,"guid":"\#(guid)","schema":"\"long\""}"#
    let answer = try OrderedJSON.parse(Array(text.utf8), maximumDepth: 2)
    let importer = RecordImporter(topic: "t", keepsIDs: false, catalog)
    var reader = try RecordReader(input)
    for index in 0..<reader.count {
        var record = try reader.record(at: index, needsValue: true, now: 1 << 40)
        while true {
            do throws(RecordFault) {
                try importer.complete(&record)
                break
            } catch {
                guard let question = error.question else { throw error }
                catalog.learn(question, status: 200, answer)
            }
        }
        for writer in [RecordWriter.commandLine, .rest, .restBase64] {
            var json = JSONText()
            json.object { writer.write(record.content, [], to: &$0) }
            var again = try? RecordReader(json.bytes)
            guard (try? again?.record(at: 0, needsValue: true, now: 0))?.content == record.content else {
                throw FuzzFailure("\(json.text) is not read as it was written")
            }
        }
    }
}
