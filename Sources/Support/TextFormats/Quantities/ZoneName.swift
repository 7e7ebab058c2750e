/// Names of time zones as `date` prints them: all that places have used since 2024, by the zone database
/// (tzdata).
enum ZoneName {
    enum Meaning: Equatable {
        /// Minutes east of Greenwich.
        case offset(Int64)
        /// Several places use the name; their offsets, as they are written behind a time.
        case ambiguous([String])
    }

    static func meaning(_ name: String) -> Meaning? {
        if let hours = hours[name] { return .offset(Int64(hours * 60)) }
        return ambiguous[name].map { .ambiguous($0) }
    }

    private static let hours: [String: Double] = [
        "z": 0, "utc": 0, "gmt": 0, "ut": 0, "wet": 0, "west": 1, "bst": 1, "cet": 1, "met": 1, "wat": 1,
        "cest": 2, "mest": 2, "eet": 2, "cat": 2, "sast": 2, "eest": 3, "idt": 3, "msk": 3, "eat": 3,
        "pkt": 5,
        "wib": 7, "wita": 8, "hkt": 8, "awst": 8, "wit": 9, "jst": 9, "kst": 9, "acst": 9.5, "aest": 10,
        "chst": 10, "acdt": 10.5, "aedt": 11, "nzst": 12, "nzdt": 13, "sst": -11, "hst": -10, "hdt": -9,
        "akst": -9, "akdt": -8, "mst": -7, "pdt": -7, "mdt": -6, "est": -5, "edt": -4, "ast": -4, "nst": -3.5,
        "adt": -3, "ndt": -2.5,
    ]

    private static let ambiguous: [String: [String]] = [
        "cst": ["-06:00", "+08:00"], "cdt": ["-05:00", "-04:00"], "ist": ["+05:30", "+02:00", "+01:00"],
        "pst": ["-08:00", "+08:00"],
    ]
}
