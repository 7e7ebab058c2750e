import Base
internal import ClusterTools
package import DMQClient
package import RecordFormat
import SystemIO
internal import TextFormats

/// Where a group is to continue in one partition.
package struct GroupPosition: Sendable {
    package let group: String
    package let partition: TopicPartition
    /// Nil: the group has no offset there.
    package let offset: GroupOffset?

    package init(group: String, partition: TopicPartition, offset: GroupOffset?) {
        (self.group, self.partition, self.offset) = (group, partition, offset)
    }
}

/// The files of `kafka-consumer-groups --export` and `--from-file`.
///
/// | form | line |
/// | --- | --- |
/// | one group | `topic,partition,offset` |
/// | several groups | `group,topic,partition,offset` |
/// | after a header | the header's columns, which may include `epoch` and `metadata` |
///
/// The offset `-` stands for none. Kafka's tool reads neither that nor a header, so only an undo has them.
package struct OffsetFile: Sendable {
    private enum Column: String, CaseIterable {
        case group, topic, partition, offset, epoch, metadata

        static let required: [Column] = [.topic, .partition, .offset]

        /// Also the title in the table of Kafka's tool.
        init?(title: String) {
            self.init(rawValue: title.lowercased() == "new-offset" ? "offset" : title.lowercased())
        }
    }

    /// Room for a million partitions.
    package static let maximumByteCount = 64 << 20
    private static let noOffset = "-"
    /// Spreadsheets write semicolons and tabs, and `rpk group seek` reads blanks.
    private static let separators = Array(",;\t ".utf8)

    package let name: String
    /// Each group's positions with their line numbers, in the order of the file.
    private(set) var entries: NameDictionary<[(line: Int, position: GroupPosition)]> = [:]

    package var groups: [String] { entries.keys.sorted() }
    /// The number of lines with an offset. Repeated lines count once.
    package var offsetCount: Int { entries.values.reduce(0) { $0 + $1.count } }

    // MARK: Writing

    /// The text of a file. It has a header only if it needs one for epochs or metadata.
    package static func text(_ positions: [GroupPosition], namesGroups: Bool) -> String {
        var columns = (namesGroups ? [Column.group] : []) + Column.required
        let offsets = positions.compactMap(\.offset)
        if offsets.contains(where: { $0.leaderEpoch != .none }) { columns.append(.epoch) }
        if offsets.contains(where: { !$0.metadata.isEmpty }) { columns.append(.metadata) }
        let header = columns.last == .offset ? "" : SeparatedRows.line(columns.map(\.rawValue))
        return header
            + positions.map { position in SeparatedRows.line(columns.map { field($0, of: position) }) }
            .joined()
    }

    /// What `--export` prints: only what Kafka's tool reads. A terminal gets control characters escaped.
    package static func exported(_ positions: [GroupPosition], namesGroups: Bool) -> String {
        let isTerminal = StandardStream.output.isTerminal
        let plain = positions.map { position in
            GroupPosition(
                group: isTerminal ? escapingControls(position.group) : position.group,
                partition: position.partition, offset: position.offset.map { GroupOffset(offset: $0.offset) })
        }
        return text(plain.filter { $0.offset != nil }, namesGroups: namesGroups)
    }

    private static func field(_ column: Column, of position: GroupPosition) -> String {
        switch column {
        case .group: position.group
        case .topic: position.partition.topic
        case .partition: "\(position.partition.partition)"
        case .offset: position.offset.map { "\($0.offset.rawValue)" } ?? noOffset
        case .epoch: position.offset.map { "\($0.leaderEpoch.rawValue)" } ?? ""
        case .metadata: position.offset?.metadata ?? ""
        }
    }

    // MARK: Reading

    /// Reads and checks the whole file.
    /// - Parameters:
    ///   - path: `-` for the standard input.
    ///   - group: the one group that the command names, which a file without groups belongs to.
    package init(path: String, group: String?) throws {
        name = path == "-" ? "the standard input" : path
        let bytes = TextEncoding.utf8(
            try SmallFile.read(path == "-" ? "/dev/stdin" : path, maximumByteCount: Self.maximumByteCount))
        let separator = Self.separators.first { separator in
            var rows = SeparatedRows(bytes, separator: separator)
            while let row = try? rows.next() {
                // Under another separator, an empty row of a spreadsheet is one field.
                if row.fields.joined().utf8.allSatisfy(Self.separators.contains) { continue }
                return row.fields.count >= Column.required.count
            }
            return false
        }
        do throws(SeparatedRows.Fault) {
            try read(SeparatedRows(bytes, separator: separator ?? Self.separators[0]), group: group)
        } catch {
            throw failure(line: error.line, error.reason)
        }
        if entries.isEmpty { throw CommandFailure("\(name) has no offsets") }
    }

    func failure(line: Int, _ reason: String) -> CommandFailure {
        CommandFailure("\(name), line \(line): \(reason); nothing was changed")
    }

    private mutating func read(_ all: SeparatedRows, group: String?) throws(SeparatedRows.Fault) {
        var rows = all
        var columns: [Column?] = []
        var known: NameDictionary<[TopicPartition: (line: Int, offset: GroupOffset?)]> = [:]
        while let (line, fields) = try rows.next() {
            let position: GroupPosition
            do throws(CommandFailure) {
                if columns.isEmpty {
                    let header = try Self.header(fields)
                    columns = header ?? (fields.count > 3 ? [.group] : []) + Column.required
                    if header != nil { continue }
                }
                position = try Self.position(fields, columns, group: group)
            } catch {
                throw .init(line: line, reason: error.description)
            }
            if let earlier = known[position.group]?[position.partition] {
                if earlier.offset == position.offset { continue }
                throw .init(
                    line: line, reason: "\(position.partition) has another offset in line \(earlier.line)")
            }
            known[position.group, default: [:]][position.partition] = (line, position.offset)
            entries[position.group, default: []].append((line, position))
        }
    }

    /// Nil for a row of values. A column without a title, such as that of row numbers, is not read.
    private static func header(_ fields: [String]) throws(CommandFailure) -> [Column?]? {
        let columns = fields.map { Column(title: $0) }
        guard columns.contains(.partition), !fields.contains(where: { Int64($0) != nil }) else { return nil }
        for (title, column) in zip(fields, columns) where !title.isEmpty {
            if column == nil {
                let known = Column.allCases.map(\.rawValue).joined(separator: ", ")
                throw CommandFailure("the column \(shown(title)) is none of \(known)")
            }
            if columns.count(where: { $0 == column }) > 1 {
                throw CommandFailure("the header has the column \(shown(title)) twice")
            }
        }
        if let missing = Column.required.first(where: { !columns.contains($0) }) {
            throw CommandFailure("the header has no column \(missing.rawValue)")
        }
        return columns
    }

    private static func position(_ fields: [String], _ columns: [Column?], group: String?)
        throws(CommandFailure) -> GroupPosition
    {
        func text(_ column: Column) -> String {
            columns.firstIndex(of: column).flatMap { $0 < fields.count ? fields[$0] : nil } ?? ""
        }
        func number<Number: FixedWidthInteger>(_ column: Column, from least: Number = 0)
            throws(CommandFailure) -> Number
        {
            if let value = Number(text(column)), value >= least { return value }
            throw CommandFailure(
                "the \(column.rawValue) \(shown(text(column))) is no whole number from \(least) on")
        }
        guard fields.count <= columns.count, Column.required.allSatisfy({ !text($0).isEmpty }) else {
            let expected = columns.map { $0?.rawValue ?? "" }.joined(separator: ",")
            throw CommandFailure("expected \(expected), but found \(shown(fields.joined(separator: ",")))")
        }
        let partition = TopicPartition(topic: text(.topic), partition: try number(.partition))
        var offset: GroupOffset?
        if text(.offset) != noOffset {
            let epoch = text(.epoch).isEmpty ? LeaderEpoch.none : LeaderEpoch(try number(.epoch, from: -1))
            offset = GroupOffset(
                offset: Offset(try number(.offset)), leaderEpoch: epoch, metadata: text(.metadata))
        }
        guard let owner = columns.contains(.group) ? text(.group) : group else {
            throw CommandFailure("the file names no groups, so the command must name exactly one")
        }
        if owner.isEmpty { throw CommandFailure("the group is empty") }
        return GroupPosition(group: owner, partition: partition, offset: offset)
    }

    /// The file may be a wrong one, with long lines or with passwords.
    private static func shown(_ text: String) -> String {
        "\"" + SecretText.shown(String(text.prefix(60))) + "\""
    }
}
