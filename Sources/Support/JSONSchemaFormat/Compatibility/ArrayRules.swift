internal import SchemaFormat

/// The rules for arrays. Each position is compared with what the other schema allows there.
struct ArrayRules {
    private let check: PairCheck
    private let reader: ArrayKeywords?
    private let writer: ArrayKeywords?
    /// What each side allows behind the items that it lists.
    private let readerRest: Facet
    private let writerRest: Facet

    init(_ check: PairCheck) throws(SchemaError) {
        self.check = check
        reader = check.reader.node.arrays
        writer = check.writer.node.arrays
        readerRest = try check.facet(reader?.rest ?? reader?.unevaluated, of: check.reader)
        writerRest = try check.facet(writer?.rest ?? writer?.unevaluated, of: check.writer)
    }

    func compare() throws(SchemaError) {
        guard let reader else { return }
        try comparePrefixes(reader.prefix, written: writer?.prefix ?? [])
        try compareRest(reader)
        check.compareCounts("Items", reader.count, written: writer?.count)
        check.compareCounts("Contains", reader.containedCount, written: writer?.containedCount)
        if reader.isUnique && writer?.isUnique != true {
            let place = check.reader.place["uniqueItems"]
            check.report(.keyword("uniqueItems", verb: "ADDED", "true", written: nil), at: place)
        }
    }

    private func comparePrefixes(_ read: [NodeID], written: [NodeID]) throws(SchemaError) {
        for (id, writtenID) in zip(read, written) {
            try check.descend(check.facet(id, of: check.reader), check.facet(writtenID, of: check.writer))
        }
        for id in read.dropFirst(written.count) {
            let item = try check.facet(id, of: check.reader)
            if try check.reads(item, writerRest) { continue }
            let isOpen = writerRest.kind == .anything
            if !isOpen { try check.descend(item, writerRest) }
            check.report(
                isOpen ? .itemAddedToOpen : .additionNotCovered(.item), at: check.reader.graph[id].place)
        }
        for id in written.dropFirst(read.count) {
            let item = try check.facet(id, of: check.writer)
            if try check.reads(readerRest, item) { continue }
            let isClosed = readerRest.kind == .nothing
            if !isClosed { try check.descend(readerRest, item) }
            let change: Change = isClosed ? .removedFromClosed(.item) : .removalNotCovered(.item)
            check.report(change, at: check.writer.graph[id].place)
        }
    }

    private func compareRest(_ reader: ArrayKeywords) throws(SchemaError) {
        guard let id = reader.rest ?? reader.unevaluated, try !check.reads(readerRest, writerRest) else {
            return
        }
        let place = check.reader.graph[id].place
        let isClosed = readerRest.kind == .nothing
        if !isClosed && writerRest.kind != .anything {
            try check.descend(readerRest, writerRest)
        } else if !isClosed && reader.prefix.isEmpty && reader.rest != nil {
            check.report(.itemSchemaAdded, at: place)
        } else {
            check.report(
                .restNarrowed(.item, isUnevaluated: reader.rest == nil, isClosed: isClosed), at: place)
        }
    }
}
