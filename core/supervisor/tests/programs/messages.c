// Unix datagrams, SOCK_SEQPACKET and ancillary data.
#include "show.h"

static char b[1000];
static union {
    struct cmsghdr header;
    char bytes[200];
} control;
static struct sockaddr_un from;
static struct msghdr m;

static long take(int s, size_t room, size_t control_room, int flags) {
    static struct iovec v;
    v = (struct iovec){b, room};
    m = (struct msghdr){&from, sizeof from, &v, 1, &control, control_room};
    long count = recvmsg(s, &m, flags);
    printf("   name %d, flags %x", m.msg_namelen, m.msg_flags);
    for (struct cmsghdr *c = CMSG_FIRSTHDR(&m); c; c = CMSG_NXTHDR(&m, c))
        printf(", control %d.%d of %zu", c->cmsg_level, c->cmsg_type, c->cmsg_len);
    printf("\n");
    return count;
}
static long give(int s, int fd) {
    struct iovec v = {"x", 1};
    control.header = (struct cmsghdr){CMSG_LEN(sizeof fd), SOL_SOCKET, SCM_RIGHTS};
    memcpy(CMSG_DATA(&control.header), &fd, sizeof fd);
    return sendmsg(s, &(struct msghdr){NULL, 0, &v, 1, &control, CMSG_SPACE(sizeof fd)}, 0);
}
static int turn_on(int s, int level, int option) { return setsockopt(s, level, option, &(int){1}, sizeof(int)); }

int main(void) {
    int p[2], sent = 0, received = 0;
    signal(SIGPIPE, SIG_IGN);

    // A full buffer blocks the sender instead of dropping datagrams.
    socketpair(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0, p);
    while (sent < 5000 && write(p[0], b, sizeof b) > 0) sent++;
    SHOW(polled(p[0], POLLOUT));
    while (read(p[1], b, sizeof b) > 0) received++;
    SHOW(sent);
    SHOW(received);
    SHOW(polled(p[0], POLLOUT));
    SHOW(give(p[0], open("passed", O_CREAT | O_WRONLY, 0600)));
    SHOW(take(p[1], 9, 200, MSG_PEEK));
    SHOW(take(p[1], 9, 200, 0));
    SHOW(write(*(int *)CMSG_DATA(&control.header), "file", 4));
    give(p[0], p[0]);
    SHOW(take(p[1], 9, 0, 0));
    close(p[1]);
    SHOW(write(p[0], b, 1));
    SHOW(write(p[0], b, 1));

    // A socket is found through its file, wherever that has moved.
    struct sockaddr_un one = {AF_UNIX, "one"}, two = {AF_UNIX, "two"}, moved = {AF_UNIX, "./moved"};
    struct sockaddr_un missing = {AF_UNIX, "missing/socket"};
    int r = socket(AF_UNIX, SOCK_DGRAM, 0), s = socket(AF_UNIX, SOCK_DGRAM, 0);
    SHOW(bind(r, (void *)&missing, sizeof missing));
    SHOW(bind(r, (void *)&one, sizeof one));
    SHOW(bind(s, (void *)&two, sizeof two));
    rename("one", "moved");
    SHOW(sendto(s, "hello", 5, 0, (void *)&one, sizeof one));
    SHOW(sendto(s, "hello", 5, 0, (void *)&moved, sizeof moved));
    SHOW(take(r, 2, 0, 0));
    SHOW(strcmp(from.sun_path, "two"));
    SHOW(connect(socket(AF_UNIX, SOCK_STREAM, 0), (void *)&two, sizeof two));
    unlink("two");
    int l = socket(AF_UNIX, SOCK_SEQPACKET, 0), c = socket(AF_UNIX, SOCK_SEQPACKET, 0);
    SHOW(bind(l, (void *)&two, sizeof two));

    SHOW(listen(l, 0));
    SHOW(connect(c, (void *)&two, sizeof two));
    SHOW(connect(socket(AF_UNIX, SOCK_SEQPACKET | SOCK_NONBLOCK, 0), (void *)&two, sizeof two));
    s = accept(l, NULL, NULL);
    write(s, "first", 5), write(s, "", 0), write(s, "third", 5);
    SHOW(take(c, 3, 0, 0));
    SHOW(take(c, 9, 0, MSG_DONTWAIT));
    SHOW(take(c, 3, 0, MSG_TRUNC));
    SHOW(turn_on(s, SOL_SOCKET, SO_PASSCRED));
    give(c, 0);
    SHOW(take(s, 9, 200, 0));
    struct ucred *sender = (void *)CMSG_DATA(&control.header);
    SHOW(sender->pid == getpid() && sender->uid == getuid() && sender->gid == getgid());
    close(c);
    SHOW(read(s, b, 1));
    SHOW(write(s, b, 1));

    socketpair(AF_UNIX, SOCK_STREAM, 0, p);
    shutdown(p[0], SHUT_RD);
    SHOW(write(p[1], b, 1));

    struct sockaddr_in a = loopback(0);
    socklen_t length = sizeof a;
    s = socket(AF_INET, SOCK_DGRAM, 0);
    bind(s, (void *)&a, sizeof a);
    getsockname(s, (void *)&a, &length);
    turn_on(s, IPPROTO_IP, IP_PKTINFO), turn_on(s, IPPROTO_IP, IP_RECVTTL);
    sendto(s, "too long", 8, 0, (void *)&a, sizeof a);
    SHOW(take(s, 3, 200, MSG_PEEK));
    SHOW(((struct in_pktinfo *)CMSG_DATA(&control.header))->ipi_addr.s_addr == a.sin_addr.s_addr);
    SHOW(take(s, 8, 20, 0));
    return 0;
}
