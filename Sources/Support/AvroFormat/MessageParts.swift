internal import Base
internal import TextFormats

/// Joins parts such as `.name` and `[0]`. The middle of a long path is left out.
func pathText(_ parts: [String]) -> String {
    let endCount = 8
    var parts: [String] = parts.map { $0.count > 100 ? $0.prefix(100) + "(...)" : $0 }
    if parts.count > 2 * endCount { parts[endCount..<parts.count - endCount] = [".(...)"] }
    return String(parts.joined().drop { $0 == "." })
}

/// The first few names in quotes.
func listText(_ names: [String]) -> String {
    let shown: [String] = names.prefix(8).map { quotedText($0) }
    let rest = names.count - shown.count
    return shown.joined(separator: ", ") + (rest > 0 ? " and \(rest) more" : "")
}

/// The end of a message about an unknown word: the known one that was probably meant, if there is one.
func spellingHint(for word: String, among known: some Sequence<String>) -> String {
    // The search costs the product of the lengths for each candidate.
    guard word.utf8.count <= 64, let nearest = nearestSpelling(to: word, among: Array(known.prefix(500)))
    else { return "" }
    return "; did you mean \(quotedText(nearest))?"
}
