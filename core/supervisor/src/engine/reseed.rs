//! Replaces the seed of a running simulation, so that a run can continue in another way from a given moment.
use super::Engine;
use super::random::Random;

impl Engine {
    pub(super) fn reseed(&mut self, seed: u64) {
        self.config.seed = seed;
        let mut seeds = Random::stream(seed, u64::MAX);
        self.world.links.reseed(seeds.next());
        let of_processes = self.processes.iter_mut().map(|process| &mut process.random);
        for random in [&mut self.stall_random, &mut self.disk_random].into_iter().chain(of_processes) {
            *random = Random::stream(seeds.next(), 0);
        }
        if self.world.noise.began.is_some() {
            self.seed_noise(seeds.next());
        }
    }
}
