internal import Base
internal import BrokerCore
internal import KafkaProtocol
internal import RecordFormat
internal import SystemIO
internal import Transport

/// The process, its lanes, and requests.
extension NodeMetrics {
    func writeNode(_ writer: inout some MetricWriter) {
        writer.begin(MetricFamily("dmq_build_info", .gauge, "always 1; the version is in the label"))
        writer.sample([("version", Release.version), ("node", "\(nodeID)")], 1)
        writer.write("dmq_start_time_seconds", .gauge, "when the node was started, as Unix time", startTime)
        let usage = ProcessUsage.ofProcess()
        writer.write("dmq_process_cpu_seconds_total", .counter, "CPU time of the process", usage.cpuSeconds)
        writer.write(
            "dmq_process_resident_bytes", .gauge, "memory that is resident",
            ProcessResources.residentByteCount)
        writer.write(
            "dmq_process_peak_resident_bytes", .gauge, "the most memory that was resident at once",
            usage.peakResidentByteCount)
        writer.write(
            "dmq_process_open_files", .gauge, "open file descriptors", ProcessResources.openFileCount)
        writer.write(
            "dmq_process_open_files_limit", .gauge, "file descriptors that the process may have",
            (try? OpenFileLimit.current()) ?? 0)
    }

    func writeLanes(_ writer: inout some MetricWriter) {
        func write(
            _ name: StaticString, _ kind: MetricFamily.Kind, _ meaning: StaticString,
            _ value: (LaneCounters) -> LaneCounter
        ) {
            writer.write(name, kind, meaning, status.lanes, { [("lane", "\($0.index)")] }) {
                value($0.counters).value
            }
        }
        write("dmq_connections", .gauge, "connections, those of the HTTP interface to the node included") {
            $0.connections
        }
        write("dmq_connections_opened_total", .counter, "connections that came") { $0.connectionsOpened }
        write("dmq_requests_total", .counter, "Kafka requests, those behind REST calls included") {
            $0.requests
        }
        write("dmq_responses_total", .counter, "Kafka responses sent") { $0.responses }
        write("dmq_received_bytes_total", .counter, "bytes of requests") { $0.bytesIn }
        write("dmq_sent_bytes_total", .counter, "bytes of responses") { $0.bytesOut }
        write("dmq_lane_turns_total", .counter, "turns of a lane's loop") { $0.turns }
        writer.begin(
            MetricFamily(
                "dmq_lane_cpu_seconds_total", .counter, "CPU time of a lane; one per second is all of it"))
        for lane in lanes { writer.sample([("lane", "\(lane.index)")], lane.cpuSeconds) }
        writer.write(
            "dmq_lane_long_turns_total", .counter, "turns that took more than 50 ms of CPU time", lanes,
            { [("lane", "\($0.index)")] }
        ) { $0.longTurnCount }
        writer.begin(
            MetricFamily(
                "dmq_lane_longest_turn_seconds", .gauge,
                "CPU time of the longest turn in this minute and the one before"))
        for lane in lanes { writer.sample([("lane", "\(lane.index)")], lane.longestTurnSeconds) }
        writer.write(
            "dmq_connections_ended_total", .counter, "connections refused or given up, by reason",
            RefusalReason.allCases, { [("reason", "\($0)")] }
        ) { reason in status.lanes.reduce(0) { $0 + $1.counters.refused(reason) } }
        writer.write(
            "dmq_fetch_sessions", .gauge, "fetch sessions of consumers and followers",
            lanes.reduce(0) { $0 + $1.fetchSessionCount })
        writer.write(
            "dmq_fetch_remembered_partitions", .gauge,
            "partitions remembered for consumers without a fetch session",
            lanes.reduce(0) { $0 + $1.rememberedPartitionCount })
    }

    func writeRequests(_ writer: inout some MetricWriter) {
        let counts = total
        var sendTimes = lanes.first?.sendTimes
        for lane in lanes.dropFirst() { sendTimes?.merge(lane.sendTimes) }
        let apis = APIKey.allCases.map { (key: $0, row: Int($0.rawValue)) }

        writer.begin(
            MetricFamily(
                "dmq_request_seconds", .histogram, "time from the arrival of a request to its response"))
        for api in apis { write([("api", api.key.name)], counts.requests[api.row], &writer) }

        writer.begin(
            MetricFamily(
                "dmq_request_stage_seconds", .histogram,
                "parts of that time: queue for the lane, disk, replication, wait for records; and to send"))
        for api in apis {
            write([("api", api.key.name), ("stage", "queue")], counts.queueing[api.row], &writer)
        }
        for stage in WaitStage.allCases {
            write([("api", stage.api.name), ("stage", "\(stage)")], counts.waits[stage.rawValue], &writer)
        }
        for api in apis {
            if let times = sendTimes?[api.row] {
                write([("api", api.key.name), ("stage", "send")], times, &writer)
            }
        }

        writer.write(
            "dmq_request_errors_total", .counter, "errors in responses, by Kafka's code",
            counts.errors.sorted { ($0.key.api, $0.key.code.rawValue) < ($1.key.api, $1.key.code.rawValue) },
            {
                [
                    ("api", APIKey(rawValue: Int16($0.key.api))?.name ?? "unknown"),
                    ("code", $0.key.code.name),
                ]
            }
        ) { $0.value }

        writer.write(
            "dmq_quota_throttled_requests_total", .counter, "requests whose client a quota has paused",
            QuotaKind.allCases, { [("quota", $0.rawValue)] }
        ) { counts.throttles[$0]?.count ?? 0 }
        writer.begin(
            MetricFamily(
                "dmq_quota_throttle_seconds_total", .counter, "the throttle times of those requests"))
        for kind in QuotaKind.allCases {
            writer.sample([("quota", kind.rawValue)], Double(counts.throttles[kind]?.milliseconds ?? 0) / 1e3)
        }
    }

    /// What all lanes have counted.
    var total: LaneMetrics.Counts {
        var total = LaneMetrics.Counts()
        for lane in lanes { total.merge(lane.counts) }
        return total
    }

    /// Writes a histogram of nanoseconds, unless it is empty: most APIs are not used.
    private func write(
        _ labels: [MetricLabel], _ times: HistogramTable.Histogram, _ writer: inout some MetricWriter
    ) {
        if times.count > 0 { writer.sample(labels, times, scale: 1e9) }
    }
}
