//! The CPU that programs see: one core with the x86-64-v3 instruction set, AES and carry-less multiplication. Every
//! x86-64 server since 2015 has these features.
//!
//! The model omits `RDRAND` and `RDSEED`, because no seed controls their results. It also omits `RDPID` and the
//! invariant time stamp counter, because programs would use them to bypass the virtual clock.
//!
//! The tracer answers each `CPUID` instruction from this model, so the instruction must fault. Intel CPUs and the
//! latest AMD CPUs can make it fault. On other hosts, `sites` replaces `CPUID` with an instruction that faults.
use std::sync::OnceLock;

/// The `arch_prctl` operation that enables `CPUID` if its argument is 1, and makes it fault if its argument is 0.
pub const ARCH_SET_CPUID: u64 = 0x1012;

const EAX: usize = 0;
const EBX: usize = 1;
const ECX: usize = 2;
const EDX: usize = 3;
const EXTENDED: u32 = 0x8000_0000;
const XSAVE_LEAF: u32 = 0xd;

const VENDOR: &str = "GenuineIntel";
const BRAND: &str = "splitbrain virtual CPU";
/// The CPU signature: family 6, model 60, stepping 3. It identifies Haswell, the first CPU with all the simulated
/// features.
const SIGNATURE: u32 = 0x0003_06c3;

/// One register of `CPUID` feature flags: its leaf, subleaf and index, and a list of features. Each feature has a bit
/// number and its name in `/proc/cpuinfo`.
type Features = (u32, u32, usize, &'static [(u32, &'static str)]);

#[rustfmt::skip]
const FEATURES: [Features; 6] = [
    (1, 0, EDX, &[(0, "fpu"), (4, "tsc"), (8, "cx8"), (15, "cmov"), (19, "clflush"), (23, "mmx"), (24, "fxsr"),
        (25, "sse"), (26, "sse2")]),
    (EXTENDED + 1, 0, EDX, &[(11, "syscall"), (20, "nx"), (27, "rdtscp"), (29, "lm")]),
    (1, 0, ECX, &[(0, "pni"), (1, "pclmulqdq"), (9, "ssse3"), (12, "fma"), (13, "cx16"), (19, "sse4_1"), (20, "sse4_2"),
        (22, "movbe"), (23, "popcnt"), (25, "aes"), (26, "xsave"), (27, "osxsave"), (28, "avx"), (29, "f16c")]),
    (EXTENDED + 1, 0, ECX, &[(0, "lahf_lm"), (5, "abm")]),
    (7, 0, EBX, &[(3, "bmi1"), (5, "avx2"), (8, "bmi2")]),
    (XSAVE_LEAF, 1, EAX, &[(1, "xsavec")]),
];

/// The type, level, associativity and size in KiB of each cache. Lines have 64 bytes.
const CACHES: [(u32, u32, u32, u32); 4] = [(1, 1, 8, 32), (2, 1, 8, 32), (3, 2, 8, 256), (3, 3, 16, 8192)];
/// The cache descriptors for `CPUID` leaf 2. Providing them saves glibc many further `CPUID` instructions.
const CACHE_DESCRIPTORS: u32 = 0x21e4_302c;

/// The number, size, offset and flags of every component that `XSAVE` can store in user mode.
///
/// `XSAVE` and `XGETBV` do not fault, so a program may save registers that the model lacks, such as the AVX-512
/// registers. The model therefore reports the largest sizes that any CPU needs, so that buffers are large enough on
/// every host.
#[rustfmt::skip]
const XSAVE_COMPONENTS: [[u32; 4]; 10] = [
    [2, 256, 576, 0], [3, 64, 960, 0], [4, 64, 1024, 0], [5, 64, 1088, 0], [6, 512, 1152, 0], [7, 1024, 1664, 0],
    [9, 8, 2688, 0], [17, 64, 2752, 2], [18, 8192, 2816, 6], [19, 128, 960, 0],
];
const XSAVE_SIZE: u32 = 11008;
/// The size of a signal frame that holds `XSAVE_SIZE` bytes of registers.
const SIGNAL_STACK: u64 = 11952;

/// The simulated CPU, limited to the features that the host's CPU has.
pub struct Model {
    /// The value of each register in `FEATURES`.
    features: [u32; FEATURES.len()],
    xsave_size: u32,
    /// The value of `AT_MINSIGSTKSZ`.
    pub signal_stack: u64,
    /// Whether the host can make `CPUID` fault.
    has_faulting: bool,
}

pub fn model() -> &'static Model {
    static MODEL: OnceLock<Model> = OnceLock::new();
    MODEL.get_or_init(|| {
        // SAFETY: neither call takes pointers. Enabling `CPUID` changes nothing, and fails unless it can be disabled.
        let (signal_stack, has_faulting) = unsafe {
            (libc::getauxval(libc::AT_MINSIGSTKSZ), libc::syscall(libc::SYS_arch_prctl, ARCH_SET_CPUID, 1) == 0)
        };
        Model::within(host_cpuid, signal_stack, has_faulting)
    })
}

fn host_cpuid(leaf: u32, subleaf: u32) -> [u32; 4] {
    let ask = |leaf, subleaf| {
        #[allow(unused_unsafe)] // the function is safe in recent versions of Rust
        // SAFETY: every x86-64 CPU has the instruction.
        let found = unsafe { std::arch::x86_64::__cpuid_count(leaf, subleaf) };
        [found.eax, found.ebx, found.ecx, found.edx]
    };
    if leaf <= ask(leaf & EXTENDED, 0)[EAX] { ask(leaf, subleaf) } else { [0; 4] }
}

impl Model {
    fn within(host: impl Fn(u32, u32) -> [u32; 4], signal_stack: u64, has_faulting: bool) -> Model {
        let available = |(leaf, subleaf, register, bits): Features| {
            bits.iter().fold(0, |mask, (bit, _)| mask | 1 << bit) & host(leaf, subleaf)[register]
        };
        Model {
            features: FEATURES.map(available),
            xsave_size: XSAVE_SIZE.max(host(XSAVE_LEAF, 0)[EBX]),
            signal_stack: SIGNAL_STACK.max(signal_stack),
            has_faulting,
        }
    }

    /// Returns whether `sites` must patch each file.
    pub fn needs_patches(&self) -> bool {
        !self.has_faulting
    }

    /// Returns EAX, EBX, ECX and EDX after a `CPUID` instruction.
    pub fn cpuid(&self, leaf: u32, subleaf: u32) -> [u32; 4] {
        let subleaf = if matches!(leaf, 4 | 7 | 0xb | XSAVE_LEAF) { subleaf } else { 0 };
        let mut registers = match (leaf, subleaf) {
            (0, _) => [XSAVE_LEAF, text(VENDOR, 0), text(VENDOR, 2), text(VENDOR, 1)],
            (1, _) => [SIGNATURE, 0x0001_0800, 0, 0], // one logical CPU, and cache lines of 8 words
            (2, _) => [1, CACHE_DESCRIPTORS, 0, 0],
            (4, _) => CACHES.get(subleaf as usize).map_or([0; 4], |(kind, level, ways, size)| {
                [kind | level << 5 | 1 << 8, (ways - 1) << 22 | 63, size * 16 / ways - 1, 0]
            }),
            (0xb, 0 | 1) => [0, 1, (subleaf + 1) << 8 | subleaf, 0], // one thread in one core
            (0xb, _) => [0, 0, subleaf & 0xff, 0],
            (XSAVE_LEAF, 0) => [0b111, self.xsave_size, self.xsave_size, 0],
            (XSAVE_LEAF, 1) => [0, self.xsave_size, 0, 0],
            (XSAVE_LEAF, _) => {
                let component = XSAVE_COMPONENTS.iter().find(|component| component[0] == subleaf);
                component.map_or([0; 4], |[_, size, offset, flags]| [*size, *offset, *flags, 0])
            }
            (EXTENDED, _) => [EXTENDED + 8, 0, 0, 0],
            (0x8000_0002..=0x8000_0004, _) => [0, 1, 2, 3].map(|i| text(BRAND, (leaf - EXTENDED - 2) * 4 + i)),
            (0x8000_0006, _) => [0, 0, 256 << 16 | 6 << 12 | 64, 0], // the second cache level
            (0x8000_0008, _) => [48 << 8 | 46, 0, 0, 0],             // bits of virtual and physical addresses
            _ => [0; 4],
        };
        for (features, value) in FEATURES.iter().zip(self.features) {
            if (features.0, features.1) == (leaf, subleaf) {
                registers[features.2] |= value;
            }
        }
        registers
    }

    /// Returns the value of `AT_HWCAP`.
    pub fn capabilities(&self) -> u64 {
        self.cpuid(1, 0)[EDX].into()
    }

    fn feature_names(&self, is_present: bool) -> String {
        let names = FEATURES.iter().zip(self.features).flat_map(|((.., bits), value)| {
            bits.iter().filter(move |(bit, _)| (value >> bit & 1 == 1) == is_present).map(|(_, name)| *name)
        });
        names.collect::<Vec<_>>().join(" ")
    }

    /// Describes how the simulated CPU on this host may differ from the simulated CPU on other hosts.
    pub fn limitations(&self, has_jvm: bool) -> Vec<String> {
        let missing = self.feature_names(false);
        let is_larger = self.xsave_size > XSAVE_SIZE || self.signal_stack > SIGNAL_STACK;
        let found = [
            (!missing.is_empty(), format!("the CPU lacks {missing}")),
            (is_larger, "the CPU has more registers than the simulated model allows for".into()),
            // Of the common runtimes, only the JVM generates its `CPUID` instructions, which cannot be patched.
            (has_jvm && !self.has_faulting, "this CPU cannot make CPUID fault, so the JVM sees the real CPU".into()),
        ];
        found.into_iter().filter_map(|(applies, text)| applies.then_some(text)).collect()
    }
}

/// Returns the four bytes of `string` that start at byte `4 * word`, padded with zeros.
fn text(string: &str, word: u32) -> u32 {
    u32::from_le_bytes([0, 1, 2, 3].map(|i| string.as_bytes().get(4 * word as usize + i).copied().unwrap_or(0)))
}

/// Returns the contents of `/proc/cpuinfo`. The frequency is that of the emulated time stamp counter.
pub fn cpuinfo() -> String {
    let flags = model().feature_names(true).replace(" osxsave", ""); // Linux does not list this flag
    format!(
        "processor\t: 0\nvendor_id\t: {VENDOR}\ncpu family\t: 6\nmodel\t\t: 60\nmodel name\t: {BRAND}\nstepping\t: 3\n\
         microcode\t: 0x1\ncpu MHz\t\t: 1000.000\ncache size\t: 8192 KB\nphysical id\t: 0\nsiblings\t: 1\n\
         core id\t\t: 0\ncpu cores\t: 1\napicid\t\t: 0\ninitial apicid\t: 0\nfpu\t\t: yes\nfpu_exception\t: yes\n\
         cpuid level\t: {XSAVE_LEAF}\nwp\t\t: yes\nflags\t\t: {flags}\nbugs\t\t:\nbogomips\t: 2000.00\n\
         clflush size\t: 64\ncache_alignment\t: 64\naddress sizes\t: 46 bits physical, 48 bits virtual\n\
         power management:\n\n"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn host(ecx_of_leaf_1: u32, xsave_size: u32) -> impl Fn(u32, u32) -> [u32; 4] {
        move |leaf, subleaf| match (leaf, subleaf) {
            (1, _) => [!0, !0, ecx_of_leaf_1, !0],
            (XSAVE_LEAF, 0) => [!0, xsave_size, xsave_size, 0],
            _ => [!0; 4],
        }
    }

    #[test]
    fn hosts_that_have_the_features_give_the_same_answers() {
        let (small, large) =
            (Model::within(host(!(1 << 30), 832), 0, true), Model::within(host(!0, 11008), 11952, true));
        for leaf in (0..32).chain(EXTENDED..EXTENDED + 32) {
            for subleaf in 0..32 {
                assert_eq!(small.cpuid(leaf, subleaf), large.cpuid(leaf, subleaf));
            }
        }
        assert_eq!((small.signal_stack, small.limitations(false)), (large.signal_stack, vec![]));
        let (rdrand, rdseed, avx512) = (1 << 30, 1 << 18, 1 << 16);
        assert_eq!((large.cpuid(1, 77)[ECX] & rdrand, large.cpuid(7, 0)[EBX] & (rdseed | avx512)), (0, 0));
    }

    #[test]
    fn the_model_stays_within_the_host_and_reports_it() {
        let model = Model::within(host(!(1 << 25), 20000), 0, false);
        assert_eq!((model.cpuid(1, 0)[ECX] >> 25 & 1, model.cpuid(XSAVE_LEAF, 0)[EBX]), (0, 20000));
        assert_eq!((model.limitations(false).len(), model.limitations(false)[0].as_str()), (2, "the CPU lacks aes"));
    }
}
