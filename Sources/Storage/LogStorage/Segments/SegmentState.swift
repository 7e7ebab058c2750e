/// The state of a segment's files. `next(after:)` is the table of transitions.
enum SegmentState: CaseIterable {
    /// The segment is empty, and a step of its log has yet to create the files.
    case planned
    /// The files take appends.
    case active
    /// As `active`, but the `FileCache` has closed the file and unmapped the indexes.
    case suspended
    /// The files do not change, and are opened on demand.
    case sealed
    /// As `sealed`, but a swap renames the open files, so that they cannot be opened again by their names.
    case renaming

    enum Event: CaseIterable {
        case suspended, resumed
        /// A roll or recovery has trimmed the files.
        case sealed
        /// A truncation or recovery has opened the files for appending.
        case reopened
        case renameBegan
        /// All files are closed.
        case released
    }

    /// Nil if the event must not happen in this state.
    func next(after event: Event) -> SegmentState? {
        switch (self, event) {
        case (.active, .suspended), (.suspended, .suspended): .suspended
        case (.suspended, .resumed): .active
        case (.active, .sealed): .sealed
        case (.sealed, .reopened), (.active, .reopened): .active
        case (.sealed, .renameBegan): .renaming
        case (.renaming, .released): .sealed
        case (_, .released): self
        default: nil
        }
    }

    var isSealed: Bool { self == .sealed || self == .renaming }
}
