//! The `TCP_INFO` socket option.
use crate::engine::Engine;
use crate::engine::clock::{MICROSECOND, MILLISECOND};
use crate::engine::world::stream::Stage;
use crate::engine::world::tcp::timers::RETRY;

/// The size of `struct tcp_info` in Linux 5.4 to 6.1.
const SIZE: usize = 232;
const SEGMENT: u64 = 1448;
const CONGESTION_WINDOW: u64 = 10;

impl Engine {
    /// Returns the `struct tcp_info` of a socket. Congestion control is not simulated, so the fields that describe it
    /// are constant.
    pub(super) fn tcp_info(&self, object: usize) -> Option<Vec<u8>> {
        let (stream, stall) = (self.world.find_stream(object)?, self.world.stalls.get(&object));
        let (tcp, retransmissions) = (&stream.tcp, stall.map_or(0, |stall| stall.retransmissions));
        let round_trip_us = (self.config.latency_ns.0 + self.config.latency_ns.1) / MICROSECOND;
        let silence_ms = if stream.peer.is_some() { (self.clock.now() - tcp.last_heard) / MILLISECOND } else { 0 };
        // A listening socket reports its queue in place of the segment counts.
        let (unacknowledged, selectively_acknowledged) = match stream.stage {
            Stage::Listening => (stream.backlog.len() as u64, stream.backlog_max as u64),
            _ => ((tcp.in_flight as u64).div_ceil(SEGMENT), 0),
        };
        let mut info = vec![0; SIZE];
        for (offset, size, value) in [
            (0, 1, stream.tcp_state().into()),
            (2, 1, retransmissions),
            (3, 1, tcp.probes),
            (4, 1, retransmissions), // tcpi_backoff
            (8, 4, stall.map_or(RETRY, |stall| stall.retry) / MICROSECOND),
            (16, 4, SEGMENT), // tcpi_snd_mss
            (20, 4, SEGMENT), // tcpi_rcv_mss
            (24, 4, unacknowledged),
            (28, 4, selectively_acknowledged),
            (52, 4, silence_ms), // tcpi_last_data_recv
            (56, 4, silence_ms), // tcpi_last_ack_recv
            (60, 4, 1500),       // tcpi_pmtu
            (68, 4, round_trip_us),
            (72, 4, round_trip_us / 2), // tcpi_rttvar
            (76, 4, i32::MAX as u64),   // tcpi_snd_ssthresh
            (80, 4, CONGESTION_WINDOW),
            (84, 4, SEGMENT),                                // tcpi_advmss
            (120, 8, tcp.bytes_sent - tcp.in_flight as u64), // tcpi_bytes_acked
            (128, 8, tcp.bytes_received),
            (200, 8, tcp.bytes_sent),
        ] {
            info[offset..offset + size].copy_from_slice(&value.to_le_bytes()[..size]);
        }
        Some(info)
    }
}
