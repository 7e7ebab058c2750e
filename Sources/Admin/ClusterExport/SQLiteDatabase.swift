import Base
import CSQLite

/// A value of a column.
enum SQLiteValue: Equatable {
    case null
    case integer(Int64)
    case real(Double)
    case text(String)

    static func number(_ number: some BinaryInteger) -> SQLiteValue { .integer(Int64(clamping: number)) }
    static func flag(_ isSet: Bool) -> SQLiteValue { .integer(isSet ? 1 : 0) }
    static func optional(_ text: String?) -> SQLiteValue { text.map { .text($0) } ?? .null }
    static func optional(_ number: Int64?) -> SQLiteValue { number.map { .integer($0) } ?? .null }
    static func optional(_ number: Int32?) -> SQLiteValue { number.map { .integer(Int64($0)) } ?? .null }
}

/// SQLite has refused something.
struct SQLiteError: Error, CustomStringConvertible {
    let description: String
    /// SQLite's primary result code.
    let code: Int32
}

/// A database file of SQLite. Closed with the last reference; one thread at a time.
final class SQLiteDatabase {
    private let path: String
    private let connection: OpaquePointer
    /// Prepared statements by their text, for as long as the database is open.
    private var statements: [String: OpaquePointer] = [:]
    private static let maximumStatements = 100

    /// How long to wait for a lock of another program.
    private static let lockMilliseconds: Int32 = 10_000

    /// Opens the file, or creates it.
    init(_ path: String) throws(SQLiteError) {
        self.path = path
        var opened: OpaquePointer?
        let flags = SQLITE_OPEN_READWRITE | SQLITE_OPEN_CREATE | SQLITE_OPEN_NOMUTEX
        let code = sqlite3_open_v2(path, &opened, flags, nil)
        guard code == SQLITE_OK, let opened else {
            let reason = opened.map { String(cString: sqlite3_errmsg($0)) } ?? "out of memory"
            sqlite3_close_v2(opened)
            throw SQLiteError(description: "\(path) cannot be opened: \(reason)", code: code & 255)
        }
        connection = opened
        sqlite3_busy_timeout(connection, Self.lockMilliseconds)
    }

    deinit {
        for statement in statements.values { sqlite3_finalize(statement) }
        sqlite3_close_v2(connection)
    }

    /// Runs a statement to its end.
    /// - Parameter values: for the question marks in the statement.
    /// - Returns: the first column of the first row; nil if there is no row.
    @discardableResult
    func run(_ sql: String, _ values: [SQLiteValue] = []) throws(SQLiteError) -> SQLiteValue? {
        let statement = try prepared(sql)
        defer {
            sqlite3_reset(statement)
            sqlite3_clear_bindings(statement)
        }
        for (number, value) in values.enumerated() {
            try check(bind(value, Int32(number + 1), of: statement))
        }
        var first: SQLiteValue?
        while true {
            let code = sqlite3_step(statement)
            if code == SQLITE_DONE { return first }
            guard code == SQLITE_ROW else { throw failure(code) }
            if first == nil { first = column(of: statement) }
        }
    }

    /// Runs `body` in a transaction, so that readers see all of its changes or none.
    func transaction(_ body: () throws -> Void) throws {
        try run("BEGIN IMMEDIATE")
        do {
            try body()
            try run("COMMIT")
        } catch {
            // The first error is the one to report. SQLite may have ended the transaction itself.
            _ = try? run("ROLLBACK")
            throw error
        }
    }

    private func prepared(_ sql: String) throws(SQLiteError) -> OpaquePointer {
        if let known = statements[sql] { return known }
        invariant(statements.count < Self.maximumStatements, "statements must not contain values")
        var statement: OpaquePointer?
        try check(sqlite3_prepare_v2(connection, sql, -1, &statement, nil))
        guard let statement else { invariantFailed("an empty statement") }
        statements[sql] = statement
        return statement
    }

    private func bind(_ value: SQLiteValue, _ place: Int32, of statement: OpaquePointer) -> Int32 {
        switch value {
        case .null: sqlite3_bind_null(statement, place)
        case .integer(let number): sqlite3_bind_int64(statement, place, number)
        case .real(let number): sqlite3_bind_double(statement, place, number)
        case .text(let text):
            // SQLITE_TRANSIENT, a macro that Swift does not import: SQLite copies the text.
            sqlite3_bind_text(
                statement, place, text, Int32(clamping: text.utf8.count),
                unsafeBitCast(-1, to: sqlite3_destructor_type.self))
        }
    }

    private func column(of statement: OpaquePointer) -> SQLiteValue {
        switch sqlite3_column_type(statement, 0) {
        case SQLITE_INTEGER: .integer(sqlite3_column_int64(statement, 0))
        case SQLITE_FLOAT: .real(sqlite3_column_double(statement, 0))
        case SQLITE_NULL: .null
        default: .text(sqlite3_column_text(statement, 0).map { String(cString: $0) } ?? "")
        }
    }

    private func check(_ code: Int32) throws(SQLiteError) {
        if code != SQLITE_OK { throw failure(code) }
    }

    private func failure(_ code: Int32) -> SQLiteError {
        SQLiteError(description: "\(path): \(String(cString: sqlite3_errmsg(connection)))", code: code & 255)
    }
}
