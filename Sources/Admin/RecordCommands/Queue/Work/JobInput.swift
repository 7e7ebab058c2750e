internal import ClusterTools
@_spi(Commands) internal import DMQClient
internal import RecordForm
internal import RecordFormat
internal import SchemaFormat
internal import TextFormats

/// Turns records into the standard input of a worker's command.
struct JobInput {
    private let givesJSON: Bool
    private let client: Client
    private let schemas: SchemaDecoding

    /// A job waits for a registry that is away, for about half a minute.
    private static let lookUpCount = 12
    private static let pauseMilliseconds: Int64 = 2500

    init(_ options: WorkOptions, _ client: Client) {
        givesJSON = options.givesJSON
        self.client = client
        let parts: [RecordPart] = options.givesJSON ? [.key, .value] : options.decodes ? [.value] : []
        schemas = SchemaDecoding(client, decodes: options.decodes, parts: parts)
    }

    /// - Returns: nil if the value cannot be decoded. Keys do not count, because a number may look like the
    ///   ID of a schema.
    /// - Throws: if the registry is at fault, so that other jobs would fail too.
    func bytes(of job: ShareRecord) async throws -> [UInt8]? {
        for _ in 0..<Self.lookUpCount {
            if job.loss != nil { return nil }
            let parts = await schemas.describe(job.record, in: job.partition)
            let value = parts.first { $0.part == .value }
            guard case .failure(let fault)? = value?.content else {
                return givesJSON ? line(job, parts) : value?.text ?? job.value ?? []
            }
            if fault.kind == .denied { break }
            guard fault.kind == .unavailable else { return nil }
            try await client.pause(milliseconds: Self.pauseMilliseconds)
        }
        throw CommandFailure("it cannot get the schemas of its jobs")
    }

    private func line(_ job: ShareRecord, _ parts: [DecodedPart]) -> [UInt8] {
        var json = JSONText()
        json.object {
            $0.recordFields(
                job.record, parts, job.timestampType, job.partition, deliveryCount: job.deliveryCount)
        }
        return Array((json.text + "\n").utf8)
    }
}
