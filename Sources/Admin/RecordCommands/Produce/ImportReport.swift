import Base
internal import ClusterTools
import DMQClient

/// A line in the inputs of `dmq produce --from-json` or `--schema`.
struct InputPlace: CustomStringConvertible {
    var name = "the standard input"
    /// Orders the inputs.
    var number = 0
    var line = 1
    /// What `line` counts.
    var unit = "line"

    var description: String { "\(unit) \(line) of \(name)" }

    func precedes(_ other: InputPlace) -> Bool { (number, line) < (other.number, other.line) }
}

/// A line that cannot be imported.
struct BadLine: Error {
    let place: InputPlace
    let reason: String
}

/// Counts the imported records on the client's thread, so that a failure can say what has been written.
final class ImportReport: Sendable {
    private struct State {
        var writtenCount = 0
        var lastWritten: InputPlace?
        var firstFailure: (place: InputPlace, error: ClientError)?
    }

    private let state = Locked(State())

    var firstError: ClientError? { state.withLock { $0.firstFailure?.error } }

    func noteResult(_ result: Result<RecordMetadata, ClientError>, at place: InputPlace) {
        state.withLock { state in
            switch result {
            case .success:
                state.writtenCount += 1
                if state.lastWritten?.precedes(place) ?? true { state.lastWritten = place }
            case .failure(let error):
                if state.firstFailure?.place.precedes(place) != true { state.firstFailure = (place, error) }
            }
        }
    }

    /// Throws for the first line that was not written. To be called after the producer was flushed.
    /// - Parameter stop: the line at which writing has stopped. A bad line may have been seen ahead of it.
    func check(_ badLine: BadLine?, stop: InputPlace) throws {
        let state = state.withLock { $0 }
        let written = counted(state.writtenCount, "record")
        if let (place, error) = state.firstFailure {
            // A broker refuses a whole batch, while others are in flight.
            let later = state.lastWritten.flatMap { place.precedes($0) ? " and some up to \($0)" : nil } ?? ""
            throw CommandFailure(
                "the batch that begins with \(place) has failed: \(error); \(written) written: all before "
                    + "that line\(later)")
        }
        guard let badLine else { return }
        var outcome = "\(written) written before it, none after it"
        if stop.precedes(badLine.place) { outcome = "\(written) written: all before \(stop)" }
        if state.writtenCount == 0 { outcome = "nothing was written" }
        throw CommandFailure("\(badLine.place): \(badLine.reason); \(outcome)")
    }
}
