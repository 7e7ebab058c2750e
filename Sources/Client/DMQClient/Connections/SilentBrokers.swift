internal import Base
internal import KafkaProtocol
internal import NodeLinks
internal import Transport

/// Gives up the requests to a broker that is paused or cut off, so that they are repeated at its successor.
///
/// Such a broker closes no connection, so a request would wait for its whole time-out. A late response proves
/// nothing, because the broker may be waiting for replicas or for the members of a group. The broker is
/// therefore asked for its versions on another connection, and counts as silent if that gets no answer
/// either. On the client's lane.
final class SilentBrokers {
    /// A request that has no response yet.
    private struct Wait {
        let link: NodeLink
        var since: UInt64
    }

    private unowned let core: ClientCore
    private var waits: [UInt64: Wait] = [:]
    private var nextNumber: UInt64 = 0
    private var probes: [NodeAddress: NodeLink] = [:]
    private var isArmed = false

    init(_ core: ClientCore) { self.core = core }

    /// How long a broker may take to tell its versions.
    private var probeMilliseconds: Int64 { core.configuration.unavailableMilliseconds }
    /// When a response is late. Longer than a fetch usually waits for records.
    private var lateMilliseconds: Int64 { max(probeMilliseconds / 3, 600) }

    /// Watches the broker of a request until `endWait` is called with the result.
    /// - Returns: nil if the request waits anyway, as in a cluster without another broker.
    func beginWait(on link: NodeLink) -> UInt64? {
        guard core.configuration.leavesSilentBrokers, core.metadata.brokers.count > 1 else { return nil }
        nextNumber &+= 1
        waits[nextNumber] = Wait(link: link, since: core.lane.now)
        arm()
        return nextNumber
    }

    func endWait(_ number: UInt64) { waits[number] = nil }

    private func arm() {
        if isArmed || waits.isEmpty { return }
        isArmed = true
        core.lane.schedule(afterMilliseconds: lateMilliseconds / 2) { [weak core] in
            core?.silentBrokers.probeLateBrokers()
        }
    }

    private func probeLateBrokers() {
        isArmed = false
        if core.isClosed { return }
        for wait in waits.values
        where core.lane.now >= wait.since.adding(milliseconds: lateMilliseconds)
            && probes[wait.link.address] == nil
        {
            probe(wait.link.address)
        }
        arm()
    }

    /// A connection asks for the versions when it opens. It needs no login for that.
    private func probe(_ address: NodeAddress) {
        let link = core.makeProbe(address)
        probes[address] = link
        let start = core.lane.now
        let finish = { [weak core, weak link] (isSilent: Bool) in
            if let link { core?.silentBrokers.endProbe(link, since: start, isSilent: isSilent) }
        }
        link.opened = { finish(false) }
        // A refusal is an answer too, as of a broker that has reached its limit of connections.
        link.lost = { _ in finish(false) }
        core.lane.schedule(afterMilliseconds: probeMilliseconds) { finish(true) }
        link.prepare()
    }

    private func endProbe(_ probe: NodeLink, since start: UInt64, isSilent: Bool) {
        guard probes[probe.address] === probe else { return }
        probes[probe.address] = nil
        probe.close()
        for (number, wait) in waits where wait.link.address == probe.address && wait.since <= start {
            if !isSilent {
                waits[number]?.since = core.lane.now
            } else if waits[number] != nil {
                wait.link.abandon("it has answered nothing for \(probeMilliseconds) ms")
            }
        }
    }

    func close() {
        for probe in exchange(&probes, with: [:]).values { probe.close() }
    }
}
