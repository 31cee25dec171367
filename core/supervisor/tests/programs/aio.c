// Native asynchronous I/O.
#include "show.h"
#include <linux/aio_abi.h>
#include <sys/syscall.h>

static aio_context_t context;
static struct io_event events[4];

static long submit(struct iocb request) {
    static struct iocb kept;
    struct iocb *requests = &kept;
    kept = request;
    return syscall(SYS_io_submit, context, 1, &requests);
}
static long collect(long least, struct timespec *timeout) {
    return syscall(SYS_io_getevents, context, least, 4, events, timeout);
}

int main(void) {
    int file = open("file", O_RDWR | O_CREAT, 0644), counter = eventfd(0, 0);
    char text[16] = "";
    struct iovec parts[] = {{"hello, ", 7}, {"disk", 4}};
    uint64_t count;
    SHOW(syscall(SYS_io_setup, 0, &context));
    SHOW(syscall(SYS_io_setup, 4, &context));
    SHOW(syscall(SYS_io_setup, 4, &context));
    SHOW(*(volatile char *)context * 0); // libaio reads from this address
    TAKES(collect(1, &(struct timespec){0, 100000000}));

    SHOW(submit((struct iocb){.aio_data = 7, .aio_lio_opcode = IOCB_CMD_PWRITEV, .aio_fildes = file,
                              .aio_buf = (long)parts, .aio_nbytes = 2, .aio_offset = 2, .aio_rw_flags = RWF_DSYNC,
                              .aio_flags = IOCB_FLAG_RESFD, .aio_resfd = counter}));
    SHOW(read(counter, &count, 8) + 10 * count);
    SHOW(collect(0, 0));
    printf("%lld %lld at %ld\n", events[0].data, events[0].res, lseek(file, 0, SEEK_CUR));
    SHOW(submit((struct iocb){.aio_lio_opcode = IOCB_CMD_FDSYNC, .aio_fildes = file}));
    SHOW(collect(1, 0) + events[0].res);
    SHOW(submit((struct iocb){.aio_fildes = file, .aio_buf = (long)text, .aio_nbytes = 15, .aio_offset = 2}));
    SHOW(collect(1, 0));
    printf("%lld %s\n", events[0].res, text);

    SHOW(submit((struct iocb){.aio_fildes = 99}));
    SHOW(submit((struct iocb){.aio_lio_opcode = IOCB_CMD_PWRITE, .aio_fildes = open("file", O_RDONLY)}));
    SHOW(submit((struct iocb){.aio_lio_opcode = 77, .aio_fildes = file}));
    SHOW(submit((struct iocb){.aio_fildes = file, .aio_flags = IOCB_FLAG_RESFD, .aio_resfd = file}));
    SHOW(syscall(SYS_io_destroy, context));
    SHOW(collect(0, 0));
}
