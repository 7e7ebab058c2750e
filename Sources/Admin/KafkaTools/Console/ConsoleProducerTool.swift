import DMQClient
import RecordFormat
import SystemIO

/// `kafka-console-producer`: writes each line of the standard input as a record.
struct ConsoleProducerTool {
    private let topic: String
    private let parser: LineParser
    /// Only with `--sync` does a failed record end the tool and change its exit status, as in Kafka.
    private let isSynchronous: Bool

    private static let propertyOptions = [
        ("timeout", "linger.ms"), ("request-required-acks", "acks"), ("batch-size", "batch.size"),
        ("request-timeout-ms", "request.timeout.ms"), ("max-memory-bytes", "buffer.memory"),
        ("max-partition-memory-bytes", "batch.size"), ("max-block-ms", "max.block.ms"),
    ]
    /// Options that only tune Java's client.
    private static let ignoredOptions = [
        "message-send-max-retries", "retry-backoff-ms", "metadata-expiry-ms", "socket-buffer-size",
    ]

    static let tool = KafkaTool(
        name: "kafka-console-producer", equivalent: "dmq produce",
        syntax: ToolSyntax(
            flags: ["sync"],
            values: ToolConnection.options + propertyOptions.map(\.0) + ignoredOptions
                + ["topic", "broker-list", "command-property", "reader-property", "reader-config"],
            optionalValues: ["compression-codec"],
            aliases: [
                "producer.config": "command-config", "producer-property": "command-property",
                "property": "reader-property",
            ],
            refused: ["line-reader": "use --property parse.key=true, or dmq produce --delimiter"]), body: run)

    private static func run(_ arguments: ToolArguments) async throws {
        let tool = try ConsoleProducerTool(
            topic: arguments.required("topic"),
            parser: LineParser(ToolProperties(arguments, file: "reader-config", pairs: "reader-property")),
            isSynchronous: arguments.has("sync"))
        var properties = try ToolProperties(arguments)
        try properties.override(propertyOptions, from: arguments)
        if arguments.has("compression-codec") {
            properties.values["compression.type"] = try arguments.text("compression-codec") ?? "gzip"
        }
        var configuration = try configuration(properties)
        if tool.isSynchronous { configuration.lingerMilliseconds = 0 }
        let servers =
            try arguments.text("bootstrap-server") ?? arguments.text("broker-list")
            ?? arguments.required("bootstrap-server")
        var connection = try ToolConnection(servers: servers, properties, clientID: "console-producer")
        connection.configuration.apiMilliseconds = configuration.topicMilliseconds
        try await connection.run { client in
            let producer = try Producer(client, configuration)
            var failure: (any Error)?
            do { try await tool.sendLines(producer) } catch { failure = error }
            // The lines before a bad one are written too. Failed records have been reported one by one.
            try? await producer.close()
            if let failure { throw failure }
        }
    }

    private static func configuration(_ properties: ToolProperties) throws -> ProducerConfiguration {
        var result = ProducerConfiguration()
        result.acknowledgement =
            try properties.choice("acks", ["all": .all, "-1": .all, "1": .leader, "0": Acknowledgement.none])
            ?? .all
        let codecs: KeyValuePairs<String, CompressionCodec> = [
            "none": .none, "gzip": .gzip, "snappy": .snappy, "lz4": .lz4, "zstd": .zstd,
        ]
        result.codec = try properties.choice("compression.type", codecs) ?? result.codec
        result.isIdempotent = properties.flag("enable.idempotence")
        result.allowsDuplicates = true
        result.isRackAware = try ClientProperties(properties.values).isRackAware()
        try properties.update(&result.lingerMilliseconds, from: "linger.ms")
        try properties.update(&result.batchByteCount, from: "batch.size")
        try properties.update(&result.bufferByteCount, from: "buffer.memory")
        try properties.update(&result.requestByteCount, from: "max.request.size")
        try properties.update(&result.deliveryMilliseconds, from: "delivery.timeout.ms")
        try properties.update(&result.topicMilliseconds, from: "max.block.ms")
        result.batchByteCount = max(result.batchByteCount, 1)
        result.stallMilliseconds = result.deliveryMilliseconds
        if properties["partitioner.class"] != nil {
            throw ToolError.usage("dmq does not serve partitioner.class; use dmq produce --partition")
        }
        return result
    }

    private func sendLines(_ producer: Producer) async throws {
        let prompts = SequentialInput.standard.isTerminal && StandardStream.output.isTerminal
        let report: DeliveryCompletion = { [topic] result in
            guard case .failure(let error) = result else { return }
            let reason = ToolOutput.explanation(of: error)
            ToolOutput.warn("ERROR Error when sending message to topic \(topic): \(reason)")
        }
        var input = InputLines()
        while true {
            if prompts { try StandardStream.output.write(">") }
            guard let line = try input.next() else { return }
            let (key, value, headers) = try parser.parse(line, number: input.number)
            if isSynchronous {
                try await producer.send(topic: topic, key: key, value: value, headers: headers)
                continue
            }
            do throws(ClientError) {
                try await producer.enqueue(
                    topic: topic, key: key, value: value, headers: headers, completion: report)
            } catch {
                report(.failure(error))
            }
        }
    }
}
