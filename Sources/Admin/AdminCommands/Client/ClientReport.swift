internal import AdminViews
import Base
internal import ClusterTools
internal import CommandLineKit
internal import CommandSupport
internal import TextFormats

/// The clients for people: the sum and what it lacks, a table, and the advice.
struct ClientReport {
    private let listing: ClientListing

    /// Longer names would push the figures off the screen. JSON has them whole.
    private static let nameLength = 48

    init(_ listing: ClientListing) { self.listing = listing }

    private var isSinceStart: Bool { listing.survey.milliseconds == 0 }

    var text: String { lines(head, table, advice).joined(separator: "\n") + "\n" }

    /// The table comes last, because a screen cuts the end.
    var screenLines: [String] { lines(head, advice, table) }

    private func lines(_ parts: [String]...) -> [String] {
        Array(parts.filter { !$0.isEmpty }.joined(separator: [""]))
    }

    private var head: [String] {
        let total = listing.total
        let span = DurationText.format(nanoseconds: .nanoseconds(milliseconds: listing.survey.milliseconds))
        let sums = [
            counted(total.connectionCount, "connection"),
            "\(number(.requests, total)) requests\(perSecond)", "\(bytes(.receivedBytes, total)) in",
            "\(bytes(.sentBytes, total)) out",
        ]
        return [
            (isSinceStart ? "since each broker's start: " : "over \(span): ") + sums.joined(separator: ", ")
        ]
            + listing.survey.brokers.compactMap(\.detail).map { escapingControls("warning: \($0)") }
    }

    private var advice: [String] {
        listing.advice.flatMap { ["advice: \($0.message)", "  \($0.remedy)"] }.map(escapingControls)
    }

    // MARK: The table

    private typealias Column = (
        title: String, alignment: TextTable.Alignment, cell: (ClientActivity) -> String
    )

    private var table: [String] {
        let rows = listing.rows + (listing.unnamed.isEmpty ? [] : [listing.unnamed])
        if rows.isEmpty { return [] }
        let columns = keyColumns + figureColumns + nameColumns
        var table = TextTable(columns: columns.map { ($0.title, $0.alignment) })
        for row in rows { table.append(columns.map { $0.cell(row) }) }
        let more = listing.rowCount - listing.rows.count
        return table.shown.split(separator: "\n").map(String.init)
            + (more > 0 ? ["and \(more) more; raise --limit to see them"] : [])
    }

    private var keyColumns: [Column] {
        func column(_ title: String, _ names: @escaping (ClientActivity) -> NameSet) -> Column {
            (title, .left, { names($0).isEmpty ? "(unnamed clients)" : Self.text(names($0)) })
        }
        let all = [column("client", \.clientIDs), column("user", \.users), column("address", \.addresses)]
        return all.filter { listing.query.grouping == .all || $0.title == listing.query.grouping.rawValue }
    }

    private var figureColumns: [Column] {
        func amount(_ title: String, _ figure: ClientFigure, isBytes: Bool = false) -> Column {
            (
                title, .right,
                { $0.count(figure) == 0 ? "-" : isBytes ? bytes(figure, $0) : number(figure, $0) }
            )
        }
        return [
            ("open", .right, { "\($0.connectionCount)" }), amount("connects" + perSecond, .openedConnections),
            amount("requests" + perSecond, .requests), amount("in", .receivedBytes, isBytes: true),
            amount("out", .sentBytes, isBytes: true), amount("batches" + perSecond, .batches),
            ("batch", .right, Self.batchSize), ("codec", .left, { Self.list($0.codecs) }),
            ("acks", .left, { Self.list($0.acks) }), ("throttled", .right, throttled),
            amount("errors" + perSecond, .errors),
        ]
    }

    private var nameColumns: [Column] {
        var columns: [Column] = [
            ("library", .left, { Self.text($0.libraries) }),
            ("topics", .left, { Self.text($0.topics, shown: 2, hasMore: $0.hasMoreTopics) }),
        ]
        if listing.query.grouping == .user || listing.query.grouping == .address {
            columns.insert(("clients", .left, { Self.text($0.clientIDs, shown: 2) }), at: 0)
        }
        if listing.rows.contains(where: { !$0.errors.isEmpty }) {
            columns.append(("most errors", .left, { $0.errors.first?.name ?? "-" }))
        }
        return columns
    }

    // MARK: Cells

    private var perSecond: String { isSinceStart ? "" : "/s" }

    private func number(_ figure: ClientFigure, _ row: ClientActivity) -> String {
        isSinceStart ? "\(row.count(figure))" : ClientFigure.text(row.rate(figure))
    }

    private func bytes(_ figure: ClientFigure, _ row: ClientActivity) -> String {
        ByteCountText.format(isSinceStart ? row.count(figure) : Int64(min(row.rate(figure), 1e18)))
            + perSecond
    }

    private static func batchSize(_ row: ClientActivity) -> String {
        row.mean(.producedBytes, per: .batches).map { ByteCountText.format(Int64(min($0, 1e18))) } ?? "-"
    }

    private func throttled(_ row: ClientActivity) -> String {
        guard let throttle = row.throttle else { return "-" }
        if isSinceStart {
            return DurationText.format(nanoseconds: .nanoseconds(milliseconds: throttle.milliseconds))
        }
        return ClientFigure.text(100 * throttle.share) + " %"
    }

    private static func list(_ words: [String]) -> String {
        words.isEmpty ? "-" : words.joined(separator: ",")
    }

    /// The first names, and how many follow.
    private static func text(_ names: NameSet, shown: Int = 1, hasMore: Bool = false) -> String {
        let first = names.sorted().prefix(shown).map { name in
            let scalars = name.unicodeScalars
            if scalars.count <= nameLength { return name.isEmpty ? "\"\"" : name }
            // Generated IDs differ at their ends.
            return String(scalars.prefix(nameLength - 15)) + "..." + String(scalars.suffix(12))
        }
        let rest = hasMore ? " +more" : names.count > shown ? " +\(names.count - shown)" : ""
        return list(first) + rest
    }
}
