internal import BrokerCore
internal import LogStorage
internal import Settings

/// The metrics about damage, repairs and the scrubber.
struct IntegrityMetrics: ServiceMetrics {
    private let status: IntegrityStatus
    private let setAside: [StrayFolder]
    /// `dmq.scrub.interval.ms`, against which alerts measure a pass's age.
    private let intervalMilliseconds: Int64

    /// Nil while the node stops.
    init?(of node: BrokerLanes) {
        let interval: Int64? = BlockingCall.wait { done in
            let isAsked = node.first.perform {
                done($0.core.settings[BrokerSettings.scrubIntervalMilliseconds])
            }
            if !isAsked { done(nil) }
        }
        guard let interval else { return nil }
        status = node.first.service(IntegrityService.self).status
        intervalMilliseconds = interval
        setAside = node.first.core.logs.store.strayFolders.filter { $0.reason != nil }
    }

    func write(to writer: inout some MetricWriter) {
        writer.write(
            "dmq_damaged_ranges", .gauge, "damaged ranges of logs, and indexes, that await a repair",
            status.damage.count)
        writer.write(
            "dmq_damaged_ranges_unrepairable", .gauge, "damaged ranges whose last repair has failed",
            status.damage.count { $0.obstacle != nil })
        writer.write(
            "dmq_damage_found_total", .counter, "files that were found damaged or missing", status.foundCount)
        writer.write(
            "dmq_damage_repaired_total", .counter, "damaged files that were repaired", status.repairedCount)
        writer.write(
            "dmq_damage_copied_bytes_total", .counter,
            "bytes that repairs have fetched from replicas and the bucket",
            Int(status.copiedByteCount))
        writer.write(
            "dmq_damage_given_up_offsets_total", .counter,
            "offsets of damaged records that an operator has given up",
            Int(status.givenUpOffsetCount))
        writer.write(
            "dmq_set_aside_bytes", .gauge,
            "size of the records that were taken out of logs and are still kept",
            setAside.reduce(0) { $0 + Int($1.byteCount) })
        writer.write(
            "dmq_set_aside_losses", .gauge, "set-aside folders that stand for a loss of acknowledged records",
            setAside.count(where: \.isLoss))
        writer.write(
            "dmq_scrub_running", .gauge, "1 during a pass of the scrubber", status.scrub.isRunning ? 1 : 0)
        writer.write(
            "dmq_scrub_read_bytes_total", .counter, "bytes that the scrubber has read",
            Int(status.scrubbedByteCount)
        )
        writer.write(
            "dmq_scrub_interval_seconds", .gauge, "time between passes of the scrubber; 0: only on request",
            Double(intervalMilliseconds) / 1000)
        writer.begin(
            MetricFamily(
                "dmq_scrub_finished_time_seconds", .gauge,
                "Unix time at which the last complete pass ended, if there was one"))
        if let time = status.scrub.finishedMilliseconds { writer.sample([], Double(time) / 1000) }
    }
}
