import Base
internal import TextFormats

/// HTML in which interpolated strings are always text.
struct Markup: ExpressibleByStringInterpolation {
    struct StringInterpolation: StringInterpolationProtocol {
        fileprivate var html = ""

        init(literalCapacity: Int, interpolationCount: Int) {}

        mutating func appendLiteral(_ literal: String) { html += literal }
        mutating func appendInterpolation(_ markup: Markup) { html += markup.html }
        mutating func appendInterpolation(_ parts: [Markup]) { for part in parts { html += part.html } }
        mutating func appendInterpolation(_ number: Int) { html += String(number) }
        /// A coordinate.
        mutating func appendInterpolation(_ number: Double) {
            html += DecimalText.format(number, fractionDigits: 1)
        }

        mutating func appendInterpolation(_ text: String) {
            for scalar in escapingControls(text).unicodeScalars {
                if "&<>\"'".unicodeScalars.contains(scalar) {
                    html += "&#\(scalar.value);"
                } else {
                    html.unicodeScalars.append(scalar)
                }
            }
        }
    }

    let html: String

    init(stringLiteral literal: String) { html = literal }
    init(stringInterpolation: StringInterpolation) { html = stringInterpolation.html }
}
