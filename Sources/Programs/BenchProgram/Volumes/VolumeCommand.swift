import CBaseline
internal import CommandLineKit

/// `dmq-bench volume`: holds a real file system over a limited device.
enum VolumeCommand {
    static let fileSystems = ["xfs", "ext4"]

    static let description = CommandDescription(
        name: "dmq-bench volume",
        summary: "Mounts a file system over a limited device in memory, and prints its path.",
        options: [
            CommandOption(
                "profile", .text, default: "cloud",
                summary: "limits of the device: cloud, parallel or REQUESTS,MEGABYTES,MICROSECONDS"),
            CommandOption("file-system", .choice(fileSystems), default: "xfs", summary: "the file system"),
            CommandOption(
                "directory", .text, placeholder: "PATH", default: "/tmp",
                summary: "mount point in a private namespace; nothing is written to it"),
        ],
        notes: [
            "The volume and its data are gone when this process or its parent ends. "
                + "SIGUSR1 makes the device hang, and SIGUSR2 resumes it.",
            "Exit status: 0 success, 1 failure, 2 usage error, "
                + "69 if root, FUSE, loop devices or the file system are missing.",
        ])

    /// - Returns: the exit status.
    static func run(_ command: ParsedCommand) -> Int32 {
        dmq_volume_run(command.text("directory"), command.text("profile"), command.text("file-system"))
    }
}
