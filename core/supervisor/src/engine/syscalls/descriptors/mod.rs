//! System calls on descriptors, and on the simulated sockets, pipes and timers behind them.
mod addresses;
mod control;
mod epoll;
mod event_fds;
mod fd_passing;
mod interfaces;
mod maelstrom_stdio;
mod messages;
mod named_pipes;
mod objects;
mod pipes;
mod polls;
mod socket_options;
mod sockets;
mod transfer;

use super::table::{calls, Emulation};
use crate::engine::Engine;

#[rustfmt::skip]
pub(super) static CALLS: &[Emulation] = calls! {
    Engine::close => SYS_close;
    Engine::close_range => SYS_close_range;
    Engine::dup => SYS_dup SYS_dup2 SYS_dup3;
    Engine::fcntl => SYS_fcntl;
    Engine::ioctl => SYS_ioctl;
    Engine::read => SYS_read SYS_readv SYS_recvfrom;
    Engine::write => SYS_write SYS_writev SYS_sendto;
    Engine::copy_between => SYS_sendfile SYS_splice;
    Engine::recvmsg => SYS_recvmsg;
    Engine::sendmsg => SYS_sendmsg;
    Engine::recvmmsg => SYS_recvmmsg;
    Engine::sendmmsg => SYS_sendmmsg;
    Engine::pair => SYS_pipe SYS_pipe2 SYS_socketpair;
    Engine::eventfd => SYS_eventfd SYS_eventfd2;
    Engine::signalfd => SYS_signalfd SYS_signalfd4;
    Engine::inotify_init => SYS_inotify_init SYS_inotify_init1;
    Engine::timerfd_create => SYS_timerfd_create;
    Engine::timerfd_settime => SYS_timerfd_settime;
    Engine::timerfd_gettime => SYS_timerfd_gettime;
    Engine::epoll_create => SYS_epoll_create SYS_epoll_create1;
    Engine::epoll_ctl => SYS_epoll_ctl;
    Engine::epoll_wait => SYS_epoll_wait SYS_epoll_pwait SYS_epoll_pwait2;
    Engine::poll => SYS_poll SYS_ppoll;
    Engine::select => SYS_select SYS_pselect6;
    Engine::socket => SYS_socket;
    Engine::bind => SYS_bind;
    Engine::listen_at => SYS_listen;
    Engine::accept => SYS_accept SYS_accept4;
    Engine::connect => SYS_connect;
    Engine::shutdown => SYS_shutdown;
    Engine::socket_name => SYS_getsockname SYS_getpeername;
    Engine::getsockopt => SYS_getsockopt;
    Engine::setsockopt => SYS_setsockopt;
};
