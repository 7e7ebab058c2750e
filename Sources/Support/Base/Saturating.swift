// Arithmetic for numbers from outside: settings, timestamps, claims of tokens and fields of requests. A
// result that does not fit becomes the nearest number that does, so a time-out of `Int64.max` means "never".
// docs/decisions/0027-outside-values.md says where to use it.

extension FixedWidthInteger {
    /// The sum, or the bound of the type that it exceeds.
    @inlinable public func addingSaturated(_ other: Self) -> Self {
        let (sum, overflows) = addingReportingOverflow(other)
        return overflows ? (other < 0 ? .min : .max) : sum
    }

    /// The difference, or the bound of the type that it exceeds: 0 for unsigned types.
    @inlinable public func subtractingSaturated(_ other: Self) -> Self {
        let (difference, overflows) = subtractingReportingOverflow(other)
        return overflows ? (other < 0 ? .max : .min) : difference
    }

    /// The product, or the bound of the type that it exceeds.
    @inlinable public func multipliedSaturated(by other: Self) -> Self {
        let (product, overflows) = multipliedReportingOverflow(by: other)
        return overflows ? ((self < 0) == (other < 0) ? .max : .min) : product
    }
}

/// Moments and spans of the monotonic clock, in nanoseconds. `UInt64.max` is never reached.
extension UInt64 {
    /// A span in nanoseconds; 0 for a negative one.
    @inlinable public static func nanoseconds(milliseconds: some BinaryInteger) -> UInt64 {
        UInt64(clamping: milliseconds).multipliedSaturated(by: 1_000_000)
    }

    /// A span in nanoseconds; 0 for a negative one.
    @inlinable public static func nanoseconds(seconds: some BinaryInteger) -> UInt64 {
        UInt64(clamping: seconds).multipliedSaturated(by: 1_000_000_000)
    }

    /// The moment so many milliseconds later. Negative spans count as 0.
    @inlinable public func adding(milliseconds: some BinaryInteger) -> UInt64 {
        addingSaturated(.nanoseconds(milliseconds: milliseconds))
    }

    /// This span in milliseconds. Rounded up, because a wait that ends too early becomes a busy loop.
    @inlinable public var millisecondsRoundedUp: Int64 {
        Int64(self / 1_000_000) + (self % 1_000_000 == 0 ? 0 : 1)
    }
}

extension Duration {
    /// Rounded towards zero; saturates beyond 292 years.
    public var wholeNanoseconds: Int64 {
        let (seconds, attoseconds) = components
        return seconds.multipliedSaturated(by: 1_000_000_000).addingSaturated(attoseconds / 1_000_000_000)
    }

    /// Rounded towards zero; saturates.
    public var wholeMilliseconds: Int64 {
        let (seconds, attoseconds) = components
        return seconds.multipliedSaturated(by: 1000).addingSaturated(attoseconds / 1_000_000_000_000_000)
    }
}
