// The connections of a bare node, on one thread. It sends all batches of a turn to each follower in one
// message, and responds to a producer when the journals of all nodes have the request's batches.
//
//   message between nodes   size 4, kind 2, the leader's turn 8, entries (only in `recordsKind`)
#define _GNU_SOURCE
#include "bare.h"
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

/// A message has its kind where a request has its API key.
enum { kindAt = 4, turnAt = 6, messageHeaderByteCount = 14, recordsKind = 1000, syncedKind = 1001 };
enum { eventLimit = 256, receiveByteCount = 1 << 20 };
/// A peer has a minute to start.
enum { connectAttempts = 3000, connectPauseMicroseconds = 20000 };

/// Never freed, because waiters may refer to it. A node lasts for one run.
typedef struct {
    /// -1 after the connection has ended.
    int socket;
    buffer input, output;
    int awaitsRoom;
    /// For a follower: the last turn of this node that it has made durable.
    uint64_t syncedTurn;
} connection;

/// A request or message that waits for its response.
typedef struct {
    connection *sender;
    uint64_t frame, turn;
    uint32_t correlation;
    int batchCount;
} waiter;

typedef struct {
    waiter ring[dmq_flight_request_limit];
    size_t first, end;
} waiter_queue;

static struct {
    int poll;
    connection **followers;
    int followerCount;
    /// The entries that producers have sent in this turn, after room for the message's header.
    buffer outgoing;
    uint64_t sentTurn, durableFrame;
    waiter_queue producers, leaders;
} node;

static void enqueue(waiter_queue *queue, waiter new) {
    if (queue->end - queue->first == dmq_flight_request_limit) errx(1, "the bare node has too many requests");
    queue->ring[queue->end++ % dmq_flight_request_limit] = new;
}

/// Removes the first waiter if its frame is durable and its turn is at most `lastTurn`; otherwise null.
static const waiter *dequeue_ready(waiter_queue *queue, uint64_t lastTurn) {
    const waiter *first = &queue->ring[queue->first % dmq_flight_request_limit];
    if (queue->first == queue->end || first->frame > node.durableFrame || first->turn > lastTurn) return NULL;
    queue->first++;
    return first;
}

// MARK: Sending

static void watch(connection *peer, int operation) {
    struct epoll_event event = {EPOLLIN | (peer->awaitsRoom ? EPOLLOUT : 0), {.ptr = peer}};
    require(epoll_ctl(node.poll, operation, peer->socket, &event) == 0, "watch a socket");
}

/// Never blocks: two nodes that send to each other would wait for ever. `receive` notices failures.
static void flush_output(connection *peer) {
    if (peer->socket < 0) return;
    ssize_t count = send(peer->socket, peer->output.bytes, peer->output.count, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (count > 0) drop_first(&peer->output, (size_t)count);
    if (peer->awaitsRoom == (peer->output.count > 0)) return;
    peer->awaitsRoom = !peer->awaitsRoom;
    watch(peer, EPOLL_CTL_MOD);
}

/// Fills in the header of `message`, and sends or queues it.
static void send_message(
    connection *peer, uint16_t kind, uint64_t turn, unsigned char *message, size_t byteCount) {
    put64(put16(put32(message, (uint32_t)(byteCount - sizeByteCount)), kind), turn);
    append_bytes(&peer->output, message, byteCount);
    flush_output(peer);
}

/// The response has the size of a real one. The load reads only its correlation ID and error codes.
static void respond(const waiter *request) {
    size_t byteCount = response_byte_count(request->batchCount);
    unsigned char *response = memset(reserve(&request->sender->output, byteCount), 0, byteCount);
    put32(put32(response, (uint32_t)(byteCount - sizeByteCount)), request->correlation);
    request->sender->output.count += byteCount;
    flush_output(request->sender);
}

static void replicate_turn(void) {
    if (node.outgoing.count == messageHeaderByteCount) return;
    node.sentTurn++;
    for (int index = 0; index < node.followerCount; index++) {
        connection *follower = node.followers[index];
        send_message(follower, recordsKind, node.sentTurn, node.outgoing.bytes, node.outgoing.count);
    }
    node.outgoing.count = messageHeaderByteCount;
}

static void acknowledge_durable_batches(void) {
    const waiter *ready;
    while ((ready = dequeue_ready(&node.leaders, UINT64_MAX))) {
        unsigned char message[messageHeaderByteCount];
        send_message(ready->sender, syncedKind, ready->turn, message, sizeof message);
    }
    uint64_t committedTurn = node.sentTurn;
    for (int index = 0; index < node.followerCount; index++) {
        uint64_t synced = node.followers[index]->syncedTurn;
        if (synced < committedTurn) committedTurn = synced;
    }
    while ((ready = dequeue_ready(&node.producers, committedTurn))) respond(ready);
}

// MARK: Receiving

static void handle_produce(connection *sender, unsigned char *request, size_t byteCount) {
    unsigned char *entries = request + requestEntriesAt;
    waiter new = {
        .sender = sender,
        .frame = dmq_store_append(entries, byteCount - requestEntriesAt),
        .turn = node.sentTurn + 1,
        .correlation = get32(request + requestCorrelationAt),
        .batchCount = (int)get32(entries - sizeof(uint32_t)),
    };
    enqueue(&node.producers, new);
    append_bytes(&node.outgoing, entries, byteCount - requestEntriesAt);
}

static void handle_message(connection *sender, unsigned char *message, size_t byteCount) {
    int kind = byteCount < messageHeaderByteCount ? -1 : get16(message + kindAt);
    if (kind == produceKey && byteCount > requestEntriesAt) {
        handle_produce(sender, message, byteCount);
    } else if (kind == recordsKind) {
        waiter new = {.sender = sender, .turn = get64(message + turnAt)};
        new.frame = dmq_store_append(message + messageHeaderByteCount, byteCount - messageHeaderByteCount);
        enqueue(&node.leaders, new);
    } else if (kind == syncedKind) {
        sender->syncedTurn = get64(message + turnAt);
    } else {
        errx(1, "the bare node got an unknown request");
    }
}

static void receive(connection *peer) {
    buffer *input = &peer->input;
    ssize_t count = recv(peer->socket, reserve(input, receiveByteCount), receiveByteCount, MSG_DONTWAIT);
    if (count < 0 && errno == EAGAIN) return;
    if (count <= 0) {
        close(peer->socket);
        peer->socket = -1;
        return;
    }
    input->count += (size_t)count;
    size_t used = 0;
    while (input->count - used >= sizeByteCount) {
        size_t byteCount = sizeByteCount + (size_t)get32(input->bytes + used);
        if (input->count - used < byteCount) break;
        handle_message(peer, input->bytes + used, byteCount);
        used += byteCount;
    }
    drop_first(input, used);
}

// MARK: Starting

static connection *add_descriptor(int descriptor) {
    connection *new = calloc(1, sizeof *new);
    require(new && descriptor >= 0, "open a connection");
    new->socket = descriptor;
    watch(new, EPOLL_CTL_ADD);
    return new;
}

/// Has the options that dmq uses on loopback (docs/decisions/0009). Accepted sockets inherit them.
static int make_socket(void) {
    int yes = 1, new = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    require(new >= 0, "create a socket");
    setsockopt(new, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    setsockopt(new, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    setsockopt(new, IPPROTO_TCP, TCP_CONGESTION, "reno", 4);
    return new;
}

static struct sockaddr_in loopback(int port) {
    return (struct sockaddr_in){
        .sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}, .sin_port = htons((uint16_t)port)};
}

static connection *listen_on(int port) {
    struct sockaddr_in address = loopback(port);
    int listener = make_socket();
    require(bind(listener, (struct sockaddr *)&address, sizeof address) == 0, "bind its port");
    require(listen(listener, SOMAXCONN) == 0, "listen");
    return add_descriptor(listener);
}

static connection *connect_follower(int port) {
    struct sockaddr_in address = loopback(port);
    int follower = make_socket();
    for (int attempt = 1; connect(follower, (struct sockaddr *)&address, sizeof address) != 0; attempt++) {
        require(attempt < connectAttempts, "reach a peer");
        usleep(connectPauseMicroseconds);
    }
    return add_descriptor(follower);
}

_Noreturn void dmq_bare_serve(const char *path, int partitionCount, const int *ports, int nodeCount) {
    require(chdir(path) == 0, "enter its directory");
    node.poll = epoll_create1(EPOLL_CLOEXEC);
    node.followers = calloc((size_t)nodeCount, sizeof *node.followers);
    require(node.poll >= 0 && node.followers, "start");
    append_bytes(&node.outgoing, (unsigned char[messageHeaderByteCount]){0}, messageHeaderByteCount);
    connection *listener = listen_on(ports[0]), *journal = add_descriptor(dmq_store_open(partitionCount));
    for (int index = 1; index < nodeCount; index++) {
        node.followers[node.followerCount++] = connect_follower(ports[index]);
    }
    printf("127.0.0.1:%d\n", ports[0]);
    fflush(stdout);
    for (;;) {
        struct epoll_event events[eventLimit];
        int count = epoll_wait(node.poll, events, eventLimit, -1);
        require(count >= 0 || errno == EINTR, "wait for events");
        for (int index = 0; index < count; index++) {
            connection *source = events[index].data.ptr;
            if (source == listener) {
                add_descriptor(accept4(listener->socket, NULL, NULL, SOCK_CLOEXEC));
            } else if (source == journal) {
                node.durableFrame = dmq_store_finish_frame();
            } else {
                if (events[index].events & EPOLLOUT) flush_output(source);
                receive(source);
            }
        }
        replicate_turn();
        dmq_store_start_frame();
        acknowledge_durable_batches();
    }
}
