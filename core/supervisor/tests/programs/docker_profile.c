/* Runs a command under those rules of Docker's default seccomp profile that affect the supervisor. */
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#define LOAD(offset) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offset)
#define FAIL(error) BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | error)
#define ALLOW BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)
#define UNLESS(test, value, skip) BPF_JUMP(BPF_JMP | test | BPF_K, value, 0, skip)
#define REFUSE(call, error) UNLESS(BPF_JEQ, call, 1), FAIL(error)
#define REFUSE_FLAGS(call, flags) UNLESS(BPF_JEQ, call, 4), LOAD(16), UNLESS(BPF_JSET, flags, 1), FAIL(EPERM), ALLOW

enum { NAMESPACES = 0x7e020000, NO_RANDOMIZE = 0x40000, LAST_KNOWN_CALL = 470 };

int main(int count, char **words) {
    struct sock_filter rules[] = {
        LOAD(0),
        UNLESS(BPF_JGT, LAST_KNOWN_CALL, 1), FAIL(ENOSYS),
        REFUSE(SYS_clone3, ENOSYS), REFUSE(SYS_pidfd_getfd, EPERM), REFUSE(SYS_kcmp, EPERM),
        REFUSE(SYS_process_vm_readv, EPERM), REFUSE(SYS_process_vm_writev, EPERM),
        REFUSE(SYS_unshare, EPERM), REFUSE(SYS_setns, EPERM), REFUSE(SYS_mount, EPERM),
        REFUSE_FLAGS(SYS_clone, NAMESPACES), REFUSE_FLAGS(SYS_personality, NO_RANDOMIZE),
        ALLOW,
    };
    struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter)) return 1;
    execvp(words[1], words + 1);
    return 127;
}
