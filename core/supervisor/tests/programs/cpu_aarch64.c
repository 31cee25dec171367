/* Prints what a program can learn about an arm64 CPU and the kernel. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/prctl.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#define READ(name) ({ unsigned long value; __asm__ volatile("mrs %0, " name : "=r"(value)); value; })
#define RNDR "s3_3_c2_c4_0"

enum { GET_AUXV = 0x41555856 };

/* This constant is in the executable segment, and looks like a read of the counter. */
static const unsigned data = 0xd53be040;

void *features(void *who) {
    printf("%s: id %lx features %lx", (char *)who, READ("midr_el1"), READ("id_aa64isar0_el1"));
    printf(" frequency %lu seconds %lu\n", READ("cntfrq_el0"), READ("cntvct_el0") / READ("cntfrq_el0"));
    fflush(stdout);
    return NULL;
}

static unsigned long sign(unsigned long address) {
    register unsigned long pointer __asm__("x17") = address, modifier __asm__("x16") = 0;
    __asm__ volatile("pacia1716" : "+r"(pointer) : "r"(modifier));
    return pointer;
}

int main(int count, char **words, char **variables) {
    pthread_t thread;
    int status;
    features("main");
    pthread_create(&thread, NULL, features, "thread");
    pthread_join(thread, NULL);
    if (fork() == 0) {
        features("child");
        _exit(READ(RNDR));
    }
    wait(&status);
    ((void *(*)(void *))dlsym(dlopen(words[1], RTLD_LAZY), "features"))("library");
    printf("random numbers: %s\n", strsignal(WTERMSIG(status)));
    printf("signed pointer %lx\n", sign(0x400000));
    printf("data %x\n", *(volatile const unsigned *)&data);
    printf("capabilities %lx %lx", getauxval(AT_HWCAP), getauxval(AT_HWCAP2));
    printf(" user %lu %s\n", getauxval(AT_UID), (char *)getauxval(AT_PLATFORM));

    char copy[1024];
    int size = read(open("/proc/self/auxv", O_RDONLY), copy, sizeof copy);
    while (*variables++) {}
    printf("the file matches the stack: %d\n", size > 0 && !memcmp(copy, variables, size));
    printf("PR_GET_AUXV: %s\n", prctl(GET_AUXV, copy, sizeof copy, 0L, 0L) < 0 ? strerror(errno) : "works");

    struct timeval now;
    void *vdso = dlopen("linux-vdso.so.1", RTLD_NOW | RTLD_NOLOAD);
    ((int (*)(struct timeval *, void *))dlvsym(vdso, "__kernel_gettimeofday", "LINUX_2.6.39"))(&now, NULL);
    printf("time %ld\n", now.tv_sec);
}
