internal import CommandLineKit
internal import ObjectStore
import Settings

/// The options of all commands that take a bucket's URL.
enum StoreArguments {
    static let all = [
        CommandOption(
            "store", .text, placeholder: "KEY=VALUE", repeats: true,
            summary: "a setting dmq.remote.storage.KEY for the bucket, such as region=eu-west-1"),
        CommandOption(
            "store-config", .text, placeholder: "FILE", summary: "a broker's settings, which have those"),
    ]

    static func settings(_ command: ParsedCommand) throws -> SettingValues {
        try ObjectStores.settings(file: command.textIfGiven("store-config"), pairs: command.texts("store"))
    }
}
