internal import Base
public import RecordFormat
internal import SchemaFormat
internal import TextFormats

/// Something that an operator has to know before dmq takes over.
public struct RegistryFinding: Sendable {
    /// Its name is printed before the text.
    public enum Kind: String, Sendable {
        /// A record of the topic is not served.
        case lost
        /// It is served, but not all calls work.
        case limited
        /// It was deleted permanently, which consumers may not have noticed yet.
        case deleted
        /// The other registry has ignored a record too.
        case ignored
        /// The running registry gives another answer.
        case different
    }

    public let kind: Kind
    /// Nil for the registry as a whole.
    public let subject: String?
    public let text: String

    init(_ kind: Kind, _ subject: String?, _ text: String) {
        self.kind = kind
        self.subject = subject
        self.text = text
    }
}

/// What dmq would serve as the writer of a `_schemas`.
public struct RegistryReview {
    public private(set) var state: RegistryState
    /// The global level in the topic. Other registries may have it in their configuration files instead.
    public let storedLevel: CompatibilityLevel?
    /// The record that sets the chosen level, unless the topic has it already.
    public private(set) var levelRecord: Record?

    public init(_ state: RegistryState, choosing level: CompatibilityLevel?) throws(RegistryError) {
        self.state = state
        storedLevel = state.ownConfiguration(of: nil)?.statedLevel
        guard let level, level != storedLevel else { return }
        var request = OrderedFields()
        request.add(.text(level.rawValue), named: "compatibility")
        let change = RegistryRecord.configuration(
            subject: nil, try state.configuration(of: nil).updated(by: request))
        let record = Record(offset: state.endOffset, timestamp: .none, key: change.key, value: change.value)
        self.state.replay(record)
        levelRecord = record
    }

    public var level: CompatibilityLevel { state.configuration(of: nil).level }
    public var mode: RegistryMode { state.mode(of: nil) }
    public var versionCount: Int { state.subjects.values.reduce(0) { $0 + $1.count } }

    public var ownLevels: [(subject: String, level: CompatibilityLevel)] {
        state.configuredSubjects.sorted().compactMap { subject in
            state.ownConfiguration(of: subject)?.statedLevel.map { (subject, $0) }
        }
    }

    /// Parses all schemas.
    public func findings() -> [RegistryFinding] {
        var found = state.skipped.values.sorted { $0.offset < $1.offset }.map {
            RegistryFinding(.lost, $0.subject, "the record at offset \($0.offset) is skipped: \($0.reason)")
        }
        for subject in state.subjects.keys.sorted() {
            do throws(RegistryError) {
                _ = try SubjectName.checked(subject)
            } catch {
                found.append(
                    RegistryFinding(.lost, subject, "it is served only by its IDs. \(error.message)"))
            }
            found += (state.subjects[subject] ?? []).compactMap(limit)
        }
        for (id, key) in state.removedByKarapace.sorted(by: { $0.key < $1.key })
        where state.schemas[id] == nil {
            found.append(
                RegistryFinding(
                    .deleted, key.subject,
                    "Karapace may still serve the ID \(id) of version \(key.number), and dmq does not"))
        }
        let scopes: [String?] = [nil] + state.configuredSubjects.sorted()
        for subject in scopes {
            guard let setting = state.ownConfiguration(of: subject)?.unservedSetting else { continue }
            found.append(
                RegistryFinding(
                    .limited, subject, "new versions are refused while it has the setting \(setting)"))
        }
        return found
            + state.sequence.voidEntries.map {
                RegistryFinding(
                    .ignored, $0.subject, "the record at offset \($0.offset) has lost a race at Redpanda")
            }
    }

    private func limit(of version: SubjectVersion) -> RegistryFinding? {
        do throws(SchemaError) {
            _ = try state.parsed(version.schema)
            return nil
        } catch {
            return RegistryFinding(
                .limited, version.key.subject,
                "version \(version.key.number) keeps the ID \(version.schema.id), "
                    + "but cannot be decoded or compared: \(error)"
            )
        }
    }
}
