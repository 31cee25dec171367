// TCP options, flags and queues.
#include "show.h"
#include <linux/sockios.h>

static int listener;
static struct sockaddr_in address;
static char big[1 << 20];

static int get(int s, int level, int option) {
    int value = 0;
    socklen_t length = sizeof value;
    return getsockopt(s, level, option, &value, &length) < 0 ? -1 : value;
}
static int set(int s, int level, int option, int value) { return setsockopt(s, level, option, &value, sizeof value); }
static int state(int s) { return get(s, IPPROTO_TCP, TCP_INFO) & 0xff; }
static int queued(int s, int request) {
    int count;
    return ioctl(s, request, &count) < 0 ? -1 : count;
}
static void pair(int *client, int *server) {
    *client = socket(AF_INET, SOCK_STREAM, 0);
    connect(*client, (void *)&address, sizeof address);
    *server = accept(listener, NULL, NULL);
}
static long fill(int s) {
    long all = 0;
    for (long sent; (sent = send(s, big, 4096, MSG_DONTWAIT)) > 0;) all += sent;
    return all;
}
static void *send_all(void *s) { return (void *)write((long)s, big, sizeof big); }

int main(void) {
    static char b[sizeof big];
    int c, s;
    socklen_t length = sizeof address;
    signal(SIGPIPE, SIG_IGN);
    address = loopback(0);
    listener = socket(AF_INET, SOCK_STREAM, 0);
    set(listener, SOL_SOCKET, SO_REUSEADDR, 1);
    bind(listener, (void *)&address, sizeof address);
    SHOW(bind(listener, (void *)&address, sizeof address));
    getsockname(listener, (void *)&address, &length);
    int rival = socket(AF_INET, SOCK_STREAM, 0);
    set(rival, SOL_SOCKET, SO_REUSEADDR, 1);
    SHOW(bind(rival, (void *)&address, sizeof address));
    SHOW(get(listener, SOL_SOCKET, SO_ACCEPTCONN));
    SHOW(listen(listener, 1));
    SHOW(listen(rival, 1));
    SHOW(get(listener, SOL_SOCKET, SO_ACCEPTCONN));
    SHOW(state(listener));

    // Accepted sockets inherit options, and duplicates share them.
    set(listener, IPPROTO_TCP, TCP_NODELAY, 1);
    set(listener, IPPROTO_TCP, TCP_KEEPCNT, 3);
    pair(&c, &s);
    SHOW(get(s, IPPROTO_TCP, TCP_NODELAY));
    SHOW(get(dup(s), IPPROTO_TCP, TCP_KEEPCNT));
    SHOW(get(c, IPPROTO_TCP, TCP_NODELAY));
    SHOW(set(c, IPPROTO_TCP, TCP_KEEPIDLE, 0));
    SHOW(get(c, IPPROTO_IPV6, IPV6_V6ONLY));
    SHOW(get(c, SOL_SOCKET, SO_PROTOCOL));
    SHOW(state(c));
    SHOW(queued(c, SIOCOUTQ));

    pthread_t t;
    pthread_create(&t, NULL, send_all, (void *)(long)c);
    SHOW(recv(s, b, sizeof b, MSG_WAITALL));
    pthread_join(t, NULL);
    write(c, "abc", 3);
    set(s, SOL_SOCKET, SO_RCVLOWAT, 4);
    SHOW(polled(s, POLLIN) + recv(s, b, 9, MSG_DONTWAIT | MSG_PEEK));
    set(s, SOL_SOCKET, SO_RCVLOWAT, 1);
    SHOW(polled(s, POLLRDNORM | POLLWRNORM));
    SHOW(recv(s, NULL, 1, MSG_TRUNC));
    shutdown(c, SHUT_WR);
    SHOW(recv(s, b, 10, MSG_WAITALL));
    SHOW(state(s));

    pair(&c, &s);
    struct linger at_once = {1, 0};
    setsockopt(c, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
    close(c);
    SHOW(read(s, b, 1));
    SHOW(polled(s, POLLIN));
    SHOW(getpeername(s, (void *)b, &length));
    SHOW(state(s));

    // Both sides can send a megabyte before either reads, unless the buffers are small.
    pair(&c, &s);
    SHOW(fill(c) > 1 << 20);
    SHOW(queued(c, SIOCOUTQ) > 0);
    SHOW(set(listener, SOL_SOCKET, SO_RCVBUF, 4096));
    pair(&c, &s);
    SHOW(set(c, SOL_SOCKET, SO_SNDBUF, 8192));
    SHOW(get(c, SOL_SOCKET, SO_SNDBUF));
    SHOW(get(s, SOL_SOCKET, SO_RCVBUF));
    SHOW(fill(c) < 1 << 16);
    SHOW(polled(c, POLLOUT));

    // A full backlog drops requests, which are retransmitted.
    struct pollfd many[3];
    for (int i = 0; i < 3; i++) {
        many[i] = (struct pollfd){socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0), POLLOUT};
        connect(many[i].fd, (void *)&address, sizeof address);
    }
    SHOW(poll(many, 3, 0));
    SHOW(state(many[2].fd));
    accept(listener, NULL, NULL);
    SHOW(poll(&many[2], 1, 500));
    SHOW(poll(&many[2], 1, 1000));
    return 0;
}
