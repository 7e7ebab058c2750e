// A valgrind tool that counts atomic writes to words that more than one lane writes. Reference counts, locks
// and atomics all end in such an instruction, also those of malloc and of inlined code. count.py builds it.
//
// The monitor command `take` prints a line for each call stack that has written such a word since the last
// command: the count, the word's address and the functions, separated by tabs. It then begins anew.

#include <pub_tool_basics.h>
#include <pub_tool_clreq.h>
#include <pub_tool_debuginfo.h>
#include <pub_tool_execontext.h>
#include <pub_tool_gdbserver.h>
#include <pub_tool_hashtable.h>
#include <pub_tool_libcbase.h>
#include <pub_tool_machine.h>
#include <pub_tool_mallocfree.h>
#include <pub_tool_threadstate.h>
#include <pub_tool_tooliface.h>
#include <pub_tool_vki.h>
#include <pub_tool_vkiscnums.h>

// valgrind prescribes the parameters of the callbacks.
#pragma clang diagnostic ignored "-Wunused-parameter"

// MARK: Lanes

// A lane's thread may do the work of a sleeping lane, and holds that lane's door meanwhile. Such writes count
// for the sleeping lane. The door is the last lock that a lane gives up before it waits for events. Like
// every Mutex of Swift, it contains the kernel's ID of the thread that holds it.
typedef struct {
    ThreadId thread;
    UInt kernel_id;
    const UInt *last_lock, *door;
} Lane;

enum { lane_limit = 32, holder_mask = 0x3FFFFFFF };
static Lane lanes[lane_limit];
static UInt lane_count;

// Not in valgrind's headers for tools.
extern Int VG_(gettid)(void);

static Lane *lane_of(ThreadId thread) {
    for (UInt index = 0; index < lane_count; index++) {
        if (lanes[index].thread == thread) return &lanes[index];
    }
    return NULL;
}

static Bool holds(const Lane *lane, const UInt *lock) {
    return lock && (*lock & holder_mask) == lane->kernel_id;
}

static UInt served_lane(const Lane *runner) {
    for (UInt index = 0; index < lane_count; index++) {
        if (&lanes[index] != runner && holds(runner, lanes[index].door)) return index;
    }
    return (UInt)(runner - lanes);
}

static Bool waits_for_events(UInt call) {
#ifdef __NR_epoll_wait
    if (call == __NR_epoll_wait) return True;
#endif
    return call == __NR_epoll_pwait;
}

static void before_call(ThreadId thread, UInt call, UWord *arguments, UInt count) {
    Lane *lane = lane_of(thread);
    // A lane keeps its door for a poll without a time-out, so its last lock is another one then.
    if (lane && !lane->door && waits_for_events(call) && (Int)arguments[3] != 0) lane->door = lane->last_lock;
    if (call != __NR_prctl || arguments[0] != VKI_PR_SET_NAME || lane_count == lane_limit) return;
    const HChar *name = (const HChar *)arguments[1];
    if (VG_(strncmp)(name, "lane-", 5) == 0 && VG_(isdigit)(name[5])) {
        lanes[lane_count++] = (Lane){.thread = thread, .kernel_id = VG_(gettid)()};
    }
}

static void after_call(ThreadId thread, UInt call, UWord *arguments, UInt count, SysRes result) {}

// MARK: Counting

typedef struct Writer {
    struct Writer *next;
    ExeContext *stack;
    ULong count;
} Writer;

// The first two fields are those of a VgHashNode.
typedef struct Target {
    struct Target *next;
    UWord address;
    UInt lane_bits;
    Writer *writers;
} Target;

// Null until the first command, so that the broker starts quickly.
static VgHashTable *words;

static void note_write(Addr address) {
    ThreadId thread = VG_(get_running_tid)();
    Lane *runner = lane_of(thread);
    if (!runner) return;
    if (!runner->door && holds(runner, (const UInt *)address)) runner->last_lock = (const UInt *)address;
    if (!words) return;
    Target *word = VG_(HT_lookup)(words, address);
    if (!word) {
        word = VG_(calloc)("word", 1, sizeof(Target));
        word->address = address;
        VG_(HT_add_node)(words, word);
    }
    word->lane_bits |= 1u << served_lane(runner);
    ExeContext *stack = VG_(record_ExeContext)(thread, 0);
    Writer *writer = word->writers;
    while (writer && writer->stack != stack) writer = writer->next;
    if (!writer) {
        writer = VG_(malloc)("writer", sizeof(Writer));
        *writer = (Writer){.next = word->writers, .stack = stack};
        word->writers = writer;
    }
    writer->count++;
}

static void print_function(UInt depth, DiEpoch epoch, Addr address, void *unused) {
    const HChar *name;
    VG_(gdb_printf)("\t%s", VG_(get_fnname)(epoch, address, &name) ? name : "?");
}

static void print_and_free(void *node) {
    Target *word = node;
    Bool is_shared = (word->lane_bits & (word->lane_bits - 1)) != 0;
    while (word->writers) {
        Writer *writer = word->writers;
        if (is_shared) {
            VG_(gdb_printf)("%llu\t%lx", writer->count, word->address);
            VG_(apply_ExeContext)(print_function, NULL, writer->stack);
            VG_(gdb_printf)("\n");
        }
        word->writers = writer->next;
        VG_(free)(writer);
    }
    VG_(free)(word);
}

static Bool take_command(ThreadId thread, UWord *arguments, UWord *result) {
    if (arguments[0] != VG_USERREQ__GDB_MONITOR_COMMAND) return False;
    if (VG_(strcmp)((const HChar *)arguments[1], "take") != 0) return False;
    if (words) VG_(HT_destruct)(words, print_and_free);
    words = VG_(HT_construct)("words");
    *result = 1;
    return True;
}

// MARK: Instrumentation

// Valgrind translates each atomic instruction of x86 into a compare-and-swap. Arm has conditional stores too.
static IRExpr *atomically_written(const IRStmt *statement) {
    if (statement->tag == Ist_CAS) return statement->Ist.CAS.details->addr;
    if (statement->tag == Ist_LLSC && statement->Ist.LLSC.storedata) return statement->Ist.LLSC.addr;
    return NULL;
}

static IRSB *instrument(
    VgCallbackClosure *closure, IRSB *block, const VexGuestLayout *layout, const VexGuestExtents *extents,
    const VexArchInfo *host, IRType guest_word, IRType host_word) {
    IRSB *result = deepCopyIRSBExceptStmts(block);
    for (Int index = 0; index < block->stmts_used; index++) {
        IRExpr *address = atomically_written(block->stmts[index]);
        if (address) {
            IRDirty *call =
                unsafeIRDirty_0_N(0, "note_write", VG_(fnptr_to_fnentry)(note_write), mkIRExprVec_1(address));
            addStmtToIRSB(result, IRStmt_Dirty(call));
        }
        addStmtToIRSB(result, block->stmts[index]);
    }
    return result;
}

static void begin(void) {}

static void end(Int status) {}

static void describe(void) {
    VG_(details_name)("shared-writes");
    VG_(details_description)("counts atomic writes that lanes share");
    VG_(details_copyright_author)("");
    VG_(details_bug_reports_to)("dmq");
    VG_(basic_tool_funcs)(begin, instrument, end);
    VG_(needs_syscall_wrapper)(before_call, after_call);
    VG_(needs_client_requests)(take_command);
}

VG_DETERMINE_INTERFACE_VERSION(describe)
