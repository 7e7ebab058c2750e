import RemoteLog
import Testing
