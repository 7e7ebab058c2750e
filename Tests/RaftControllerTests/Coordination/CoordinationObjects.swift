import ClusterMetadata

/// The model of a version or token that only increases. After a change whose response was lost, its value is
/// unknown until it is next observed.
struct GrowingNumber: Hashable {
    /// Nil: greater than `floor`.
    private(set) var value: Int64? = 0
    private var floor: Int64 = 0

    /// The same, seen as `seen`; nil when it cannot be that.
    func seen(as seen: Int64) -> GrowingNumber? {
        guard value == seen || (value == nil && seen > floor) else { return nil }
        var result = self
        result.value = seen
        result.floor = max(floor, seen)
        return result
    }

    /// Returns the number after a change to `next` (nil if unknown), or nil if that is no increase.
    func grown(to next: Int64?) -> GrowingNumber? {
        var result = self
        if let next, next <= floor { return nil }
        result.value = next
        result.floor = next ?? floor
        return result
    }

    /// What it is of is gone.
    var gone: GrowingNumber {
        var result = self
        result.value = 0
        return result
    }
}

/// One key as its users see it.
struct KeyObject: SequentialObject {
    private var value: String?
    private var session: SessionID?
    private var version = GrowingNumber()

    enum Operation {
        case read(KeyImage?)
        case put(String, expected: Int64?, session: SessionID?, Outcome?)
        case delete(expected: Int64?, Outcome?)
        /// A session ended: the key goes if it is bound to it.
        case end(SessionID)
    }

    enum Outcome {
        /// With the version that the key has got, or had.
        case done(version: Int64)
        /// The version was another than expected.
        case conflict
        case absent
    }

    func after(_ operation: Operation) -> KeyObject? {
        switch operation {
        case .read(nil): return value == nil ? self : nil
        case .read(let seen?):
            guard value == seen.value, session == seen.session else { return nil }
            return with(version.seen(as: seen.version))
        case .end(let ended): return session == ended ? gone : self
        case .put(_, let expected, _, .conflict), .delete(let expected, .conflict):
            return version.value == expected ? nil : self
        case .put(_, _, _, .absent): return nil
        case .put(let new, let expected, let owner, let outcome):
            guard var next = expected.map({ with(version.seen(as: $0)) }) ?? self else { return nil }
            if next.value == nil { next.session = owner }
            next.value = new
            if case .done(let number) = outcome { return next.with(next.version.grown(to: number)) }
            return next.with(next.version.grown(to: nil))
        case .delete(_, .absent): return value == nil ? self : nil
        case .delete(let expected, let outcome):
            guard value != nil, var next = expected.map({ with(version.seen(as: $0)) }) ?? self
            else { return nil }
            if case .done(let number) = outcome {
                guard let seen = next.with(next.version.seen(as: number)) else { return nil }
                next = seen
            }
            return next.gone
        }
    }

    private var gone: KeyObject {
        var result = self
        (result.value, result.session, result.version) = (nil, nil, version.gone)
        return result
    }

    private func with(_ version: GrowingNumber?) -> KeyObject? {
        guard let version else { return nil }
        var result = self
        result.version = version
        return result
    }
}

/// One lease as its users see it.
struct LeaseObject: SequentialObject {
    private var holder: SessionID?
    private var token = GrowingNumber()

    enum Operation {
        /// An acquire, with the lease that the response reported; nil if the response was lost.
        case acquire(SessionID, LeaseImage?)
        /// A release, with whether the session held the lease; nil if the outcome is unknown.
        case release(SessionID, Bool?)
        case end(SessionID)
    }

    func after(_ operation: Operation) -> LeaseObject? {
        switch operation {
        case .acquire(let session, let told):
            if let holder {
                // An unanswered acquire that changes nothing can be left out of the order.
                guard let told, told.session == holder else { return nil }
                return with(holder, token.seen(as: told.token))
            }
            if let told, told.session != session { return nil }
            return with(session, token.grown(to: told?.token))
        case .release(let session, let wasHeld):
            guard holder == session else { return wasHeld == false ? self : nil }
            return wasHeld == false ? nil : with(nil, token.gone)
        case .end(let session): return holder == session ? with(nil, token.gone) : self
        }
    }

    private func with(_ holder: SessionID?, _ token: GrowingNumber?) -> LeaseObject? {
        guard let token else { return nil }
        var result = self
        result.holder = holder
        result.token = token
        return result
    }
}
