# Probes a container's network. It needs no Perl module. Usage: network_probe.pl serve PORT [SOCKET] | probe EXPRESSION...
$| = 1;
($UNIX, $INET, $STREAM, $DATAGRAM) = (1, 2, 1, 2);

sub endpoint { pack "S n a4 x8", $INET, $_[1], $_[0] }
sub address { $_[0] =~ /^[\d.]+$/ ? pack("C4", split /\./, $_[0]) : scalar gethostbyname $_[0] }
sub slurp { open my $file, "<", $_[0] or return "$!"; local $/; <$file> }

sub serve {
    my ($port, $path) = @_;
    my ($family, $name) = $path && fork ? ($UNIX, pack "S Z108", $UNIX, $path) : ($INET, endpoint("\0\0\0\0", $port));
    my $listener;
    socket($listener, $family, $STREAM, 0) && bind($listener, $name) && listen($listener, 9) or die $!;
    while (accept my $connection, $listener) { syswrite $connection, $ENV{ANSWER} }
}

# Returns what the server at a socket address says, or why it cannot be reached.
sub hear {
    socket my $own, unpack("S", $_[0]), $STREAM, 0;
    setsockopt $own, 6, 7, 1;    # TCP_SYNCNT
    connect $own, $_[0] or return "$!";
    sysread $own, my $text, 99;
    $text;
}
sub tcp { my $ip = address($_[0]) or return "unknown"; hear(endpoint($ip, $_[1])) }
sub unix { hear(pack "S Z108", $UNIX, $_[0]) }

# Asks Docker's name server directly, and returns the number of addresses.
sub records {
    my ($name, $type) = @_;
    my $query = pack "n6 (C/a)* ", 7, 256, 1, 0, 0, 0, split(/\./, $name), "";
    $query .= pack "n2", 1, 1;
    socket my $own, $INET, $type, 0;
    connect $own, endpoint(address("127.0.0.11"), 53);
    syswrite $own, $type == $STREAM ? pack("n/a", $query) : $query;
    sysread $own, my $response, 999;
    unpack $type == $STREAM ? "x8 n" : "x6 n", $response;
}

($command, @arguments) = @ARGV;
serve(@arguments) if $command eq "serve";
print scalar(eval) // $@, "\n" for @arguments;
