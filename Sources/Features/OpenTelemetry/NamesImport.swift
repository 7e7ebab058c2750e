// All files of this module compare strings by their bytes: see ByteComparison.swift in Names.
@_exported public import Names
