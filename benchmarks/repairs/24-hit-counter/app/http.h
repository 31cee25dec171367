/* A minimal HTTP/1.1 server for requests that have no body. */
#include <arpa/inet.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Writes the body of the response, and returns its status. */
static int handle(const char *request, FILE *body);

static void die(const char *what) {
    perror(what);
    _exit(1);
}

static int listen_on(int port) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
    int fd = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    if (inet_pton(AF_INET, getenv("ADDRESS"), &address.sin_addr) != 1) die("address");
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(fd, (struct sockaddr *)&address, sizeof address) || listen(fd, 128)) die("listen");
    signal(SIGPIPE, SIG_IGN);
    return fd;
}

static void serve_connection(int fd) {
    FILE *in = fdopen(fd, "r");
    char request[512], header[1024];
    if (!in) die("fdopen");
    while (fgets(request, sizeof request, in)) {
        char *line, *text;
        size_t size;
        do line = fgets(header, sizeof header, in);
        while (line && strcmp(line, "\r\n"));
        if (!line) break;
        FILE *body = open_memstream(&text, &size);
        if (!body) die("open_memstream");
        int status = handle(request, body);
        fclose(body);
        int sent = dprintf(fd, "HTTP/1.1 %d \r\nContent-Length: %zu\r\n\r\n%s", status, size, text);
        free(text);
        if (sent < 0) break;
    }
    fclose(in);
}
