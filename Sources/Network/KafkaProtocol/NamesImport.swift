// All files of this module compare strings by their bytes: see Sources/Names/ByteComparison.swift.
@_exported public import Names
