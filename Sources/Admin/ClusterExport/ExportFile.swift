internal import SystemIO

/// An SQLite database with the metadata of a cluster. Other programs may read it while it is updated.
public final class ExportFile {
    private let database: SQLiteDatabase

    /// Opens an earlier export, or creates the file.
    /// - Throws: if the file is a database of another program.
    public init(_ path: String) throws {
        // Users and permissions are confidential. SQLite gives its other files the same mode, and reports a
        // path that cannot be created.
        _ = try? PosixFileSystem().createPrivate(path)
        database = try SQLiteDatabase(path)
        try ExportSchema.check(database, path: path)
        // With a write-ahead log readers and the writer do not wait for each other.
        try database.run("PRAGMA journal_mode = WAL")
    }

    /// Replaces all tables in one transaction.
    public func replace(with rows: ClusterRows) throws { try ExportSchema.replace(database, with: rows) }

    /// Merges the write-ahead log into the database, because a single file is easier to copy. Does nothing
    /// while other programs read it.
    public func finish() { _ = try? database.run("PRAGMA journal_mode = DELETE") }
}
