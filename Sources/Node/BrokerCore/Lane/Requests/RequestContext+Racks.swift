internal import Transport

extension RequestContext {
    /// Where the caller is, see `ClientRack`. Only for the connection's lane.
    /// - Parameter named: the rack in a Fetch request.
    @inline(__always)
    package func callerRack(named: String? = nil) -> (number: RackNumber, readRack: String?) {
        let racks = core.racks
        guard racks.hasRacks, let state = connection.context as? ConnectionState else {
            return (.unknown, nil)
        }
        racks.refresh(&state.rack, of: caller, named: named, now: core.lane.now)
        return (state.rack.number, state.redirects.isPaused(now: core.lane.now) ? nil : state.rack.readRack)
    }
}
