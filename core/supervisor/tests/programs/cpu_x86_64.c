/* Prints what a program can learn about the CPU and the kernel without a system call. */
#define _GNU_SOURCE
#include <cpuid.h>
#include <dlfcn.h>
#include <elf.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

void *features(void *who) {
    unsigned a, b, c, d, rdrand;
    __cpuid(1, a, b, c, d);
    rdrand = c & bit_RDRND;
    __cpuid_count(7, 0, a, b, c, d);
    printf("%s: rdrand %u rdseed %u avx512 %u rdpid %u\n", (char *)who, rdrand, b & bit_RDSEED, b & bit_AVX512F, c & bit_RDPID);
    fflush(stdout);
    return NULL;
}

int main(int count, char **words, char **variables) {
    unsigned brand[12];
    pthread_t thread;
    for (int i = 0; i < 3; i++) __cpuid(0x80000002 + i, brand[4 * i], brand[4 * i + 1], brand[4 * i + 2], brand[4 * i + 3]);
    printf("%s\n", (char *)brand);
    features("main");
    pthread_create(&thread, NULL, features, "thread");
    pthread_join(thread, NULL);
    if (fork() == 0) _exit(features("child") != NULL);
    wait(NULL);
    ((void *(*)(void *))dlsym(dlopen(words[1], RTLD_LAZY), "features"))("library");
    printf("caches %ld %ld %ld\n", sysconf(_SC_LEVEL1_DCACHE_SIZE), sysconf(_SC_LEVEL2_CACHE_SIZE), sysconf(_SC_LEVEL3_CACHE_SIZE));

    while (*variables++) {}
    printf("entries");
    for (Elf64_auxv_t *entry = (void *)variables; entry->a_type; entry++) printf(" %lu", entry->a_type);
    printf("\nsignal stack %lu user %lu %s\n", getauxval(AT_MINSIGSTKSZ), getauxval(AT_UID), (char *)getauxval(AT_PLATFORM));
    printf("vdso %lu below the loader\n", getauxval(AT_BASE) - getauxval(AT_SYSINFO_EHDR));
    time_t (*vdso_time)(time_t *) = dlvsym(dlopen("linux-vdso.so.1", RTLD_NOW | RTLD_NOLOAD), "__vdso_time", "LINUX_2.6");
    printf("time %ld\n", vdso_time(NULL));

    /* Some libraries find the vDSO through the kernel's copy of the vector. */
    Elf64_auxv_t entry;
    FILE *copy = fopen("/proc/self/auxv", "r");
    while (copy && fread(&entry, sizeof entry, 1, copy))
        if (entry.a_type == AT_SYSINFO_EHDR && memcmp((void *)entry.a_un.a_val, (void *)getauxval(AT_SYSINFO_EHDR), 4096)) return 1;
}
