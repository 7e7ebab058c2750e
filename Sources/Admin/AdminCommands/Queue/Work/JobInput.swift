@_spi(Commands) internal import DMQClient
internal import RecordFormat

/// Turns records into the standard input of a worker's command.
struct JobInput {
    init(_ options: WorkOptions, _ client: Client) {}

    func bytes(of job: ShareRecord) async throws -> [UInt8]? { job.value ?? [] }
}
