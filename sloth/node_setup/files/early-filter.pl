# Usage: perl early-filter.pl attach|check PODS SERVICES [INTERFACE..]
# Drops packets that arrive addressed to the two ranges, before a pod network's eBPF program gets them (decision 87).
# Reads exceptions as lines `INTERFACE SOURCE DESTINATION`. Prints `INTERFACE ok` or `INTERFACE PROBLEM` for each interface.
# `attach` also takes the filter off all other interfaces. It needs only perl-base; the numbers are those of linux/bpf.h.
use strict;
use warnings;
use POSIX qw(EINVAL uname);

my ($verb, $pods, $services, @interfaces) = @ARGV;
my @exceptions = map { [split] } <STDIN>;
my $NOTES = '/run/sloth/early-filter';    # INDEX: may have the filter; INDEX.qdisc: its qdisc was added here
my $OWN_NAME = qr/sloth_[0-9a-f]{8}/;
my $ANYWHERE = '0.0.0.0/0';
use constant { PROG_LOAD => 5, PROG_ATTACH => 8, PROG_DETACH => 9, PROG_BY_ID => 13, OBJECT_INFO => 15, PROG_QUERY => 16 };
use constant { SCHED_CLS => 3, TCX_INGRESS => 46, AT_HEAD => 8, NEXT_PROGRAM => -1, DROP => 2 };
use constant { SET => 0xb7, COPY => 0xbf, ADD => 0x07, MASK => 0x54, FROM_BIG_ENDIAN => 0xdc, READ => 0x61, CALL => 0x85 };
use constant { JUMP => 0x05, IF_EQUAL => 0x16, IF_DIFFERENT => 0x56, IF_BELOW => 0xa6, EXIT => 0x95 };
use constant { PULL_DATA => 39, LOAD_RELATIVE => 68, PACKET => 6, STACK => 10 };    # two helpers, two registers
# Words of struct __sk_buff, and of the IP and TCP headers, which are copied to the stack.
my $HEADERS = -40;
my %METADATA = (mark => 8, ethertype => 16, vlan => 24);
my %HEADER = (version => 0, fragment => 4, protocol => 8, source => 12, destination => 16, tcp_flags => 32);

# An instruction is [OPERATION, REGISTER, SOURCE REGISTER, OFFSET or LABEL, CONSTANT]. A plain string is a label.
sub assemble {
    my (@code, %places);
    for (@_) { ref $_ ? push @code, $_ : ($places{$_} = @code) }
    return join '', map {
        my ($operation, $register, $source, $offset, $constant) = (@{ $code[$_] }, (0) x 4);
        $offset = $places{$offset} - $_ - 1 if exists $places{$offset};
        pack 'CCsL', $operation, $source << 4 | $register, $offset, $constant;
    } 0 .. $#code;
}

# Jumps to the label if each condition [FIELD, MASK, VALUE] holds.
sub jump_if {
    my ($label, @conditions) = @_;
    my @code = ([JUMP, 0, 0, $label]);
    for (reverse @conditions) {
        my ($field, $mask, $value) = @$_;
        my @read = exists $METADATA{$field}
          ? [READ, 0, PACKET, $METADATA{$field}]
          : ([READ, 0, STACK, $HEADERS + $HEADER{$field}], [FROM_BIG_ENDIAN, 0, 0, 0, 32]);
        unshift @code, @read, [MASK, 0, 0, 0, $mask], [IF_DIFFERENT, 0, 0, scalar @code, $value & $mask];
    }
    return @code;
}

sub match_range {
    my ($field, $range) = @_;
    my ($address, $bits) = split '/', $range;
    return [$field, 2**32 - 2**(32 - ($bits // 32)), unpack 'N', pack 'C4', split /\./, $address];
}

sub match_ethertype { return [ethertype => 0xffff, unpack 'S', pack 'n', shift] }

# Copies the first bytes of the IP packet to the stack, or drops a shorter one. Some drivers leave them in pages, hence the pull.
sub copy_headers {
    my ($size) = @_;
    my @copy = (
        [COPY, 1, PACKET], [SET, 2], [COPY, 3, STACK], [ADD, 3, 0, 0, $HEADERS], [SET, 4, 0, 0, $size], [SET, 5, 0, 0, 1],
        [CALL, 0, 0, 0, LOAD_RELATIVE], [IF_EQUAL, 0, 0, "copied$size", 0],
    );
    my @pull = ([COPY, 1, PACKET], [READ, 2, PACKET], [IF_BELOW, 2, 0, 1, 96], [SET, 2, 0, 0, 96], [CALL, 0, 0, 0, PULL_DATA]);
    return @copy, @pull, @copy, [JUMP, 0, 0, 'drop'], "copied$size";
}

sub build_program {
    my @admitted = @_;
    my @tcp_ack = ([version => 0xff << 24, 0x45 << 24], [fragment => 0x3fff, 0], [protocol => 0xff << 16, 6 << 16],
        [tcp_flags => 0x10 << 16, 0x10 << 16]);
    return assemble(
        [COPY, PACKET, 1],
        jump_if('ip', match_ethertype(0x0800)),
        # The kernel strips nested tags of VLAN 0 only after this hook.
        (map { jump_if('drop', match_ethertype($_), [vlan => 0xfff, 0]) } 0x8100, 0x88a8),
        [JUMP, 0, 0, 'pass'],
        'ip', copy_headers(20),
        (map { jump_if('inward', match_range(destination => $_)) } $pods, $services),
        [JUMP, 0, 0, 'pass'],
        'inward', (map { jump_if('pass', @$_) } [[mark => 0x20, 0x20]], @admitted),
        # Answers to pods that are not masqueraded. Such a segment opens no connection.
        copy_headers(36), jump_if('pass', match_range(destination => $pods), @tcp_ack),
        'drop', [SET, 0, 0, 0, DROP], [EXIT],
        'pass', [SET, 0, 0, 0, NEXT_PROGRAM], [EXIT],
    );
}

# The name has a hash (FNV-1a) of the code, so it tells whether an attached program is current.
sub name_program {
    my $hash = 0x811c9dc5;
    $hash = ($hash ^ $_) * 0x1000193 & 0xffffffff for unpack 'C*', shift;
    return sprintf 'sloth_%08x', $hash;
}

sub call_bpf {
    my ($command, $attributes) = ($_[0], pack 'a128', $_[1]);
    my $result = syscall((uname)[4] eq 'x86_64' ? 321 : 280, $command, $attributes, 128);
    return $result < 0 ? undef : $result;
}

sub load_program {
    my ($code, $license) = (shift, '');
    my $attributes = pack 'LLPp x24 a16', SCHED_CLS, length($code) / 8, $code, $license, name_program($code);
    return call_bpf(PROG_LOAD, $attributes) // die "the kernel refuses the program: $!\n";
}

sub run_tc {
    open my $output, '-|', 'tc', @_ or die "tc: $!\n";
    my $text = join '', <$output>;
    close $output or die "`tc @_` failed\n";
    return $text;
}

# Lists the link's tcx programs in their order. Returns undef on a kernel without tcx (before 6.6).
sub list_tcx {
    my ($link, $ids) = (shift, pack 'x256');
    vec($ids, 0, 8) = 0;    # the kernel writes here, so Perl must not share the buffer
    if (!defined call_bpf(PROG_QUERY, pack 'LL x8 PL', $link->{index}, TCX_INGRESS, $ids, 64)) {
        return if $! == EINVAL;
        die "its eBPF programs cannot be listed: $!\n";
    }
    return [map { describe_program($_) } grep { $_ } unpack 'L*', $ids];
}

sub describe_program {
    my ($id, $info) = (shift, pack 'x80');
    vec($info, 0, 8) = 0;
    my $fd = call_bpf(PROG_BY_ID, pack 'L', $id) // die "program $id cannot be opened: $!\n";
    call_bpf(OBJECT_INFO, pack 'LLP', $fd, 80, $info) // die "program $id cannot be read: $!\n";
    return { fd => $fd, name => unpack 'x64 Z16', $info };
}

# Lists the link's tc filters in their order, without the heading that each priority of eBPF filters has.
sub list_tc {
    my @lines = grep { /^filter .* chain 0 / && !/ bpf chain 0 *$/ } split /\n/, run_tc(qw(filter show dev), shift->{name}, 'ingress');
    return [map { / pref 1 bpf chain 0 handle (\S+) (\S+)/ ? { handle => $1, name => $2 } : { name => '' } } @lines];
}

sub write_note {
    mkdir $NOTES;
    open my $note, '>', "$NOTES/$_[0]" or die "$NOTES: $!\n";
}

# Of the filters with one priority, the newest runs first. The command tc would need the program in a file.
sub attach_tc {
    my ($link, $fd, $name, $others) = @_;
    if (run_tc(qw(qdisc show dev), $link->{name}) !~ /^qdisc (clsact|ingress) /m) {
        write_note("$link->{index}.qdisc");
        run_tc(qw(qdisc add dev), $link->{name}, 'clsact');
    }
    my $handle = 0x5107;    # not 1, which Cilium replaces
    $handle++ while grep { hex($_->{handle} // 0) == $handle } @$others;
    my $attribute = sub { pack 'SS a* x!4', 4 + length $_[1], @_ };
    my $options = $attribute->(6, pack 'L', $fd) . $attribute->(7, "$name\0") . $attribute->(8, pack 'L', 1);    # direct action
    my $filter = pack 'x4 LLL nS', $link->{index}, $handle, 0xfffffff2, 3, 1;    # ingress, all protocols, priority 1
    $filter .= $attribute->(1, "bpf\0") . $attribute->(2, $options);
    socket my $netlink, 16, 3, 0 or die "netlink: $!\n";
    # RTM_NEWTFILTER with NLM_F_EXCL, which replaces nothing.
    send $netlink, pack('LSS x8', 16 + length $filter, 44, 0x605) . $filter, 0 or die "netlink: $!\n";
    sysread $netlink, my $answer, 4096 or die "netlink: $!\n";
    $! = -unpack 'x16 l', $answer;
    die "tc's priority 1 is not available: $!\n" if $!;
}

sub detach_own {
    my ($link, $programs) = @_;
    for (grep { $_->{name} =~ /^$OWN_NAME$/ } @$programs) {
        if ($_->{handle}) { run_tc(qw(filter delete dev), $link->{name}, qw(ingress pref 1 handle), $_->{handle}, 'bpf') }
        else { call_bpf(PROG_DETACH, pack 'LLL', $link->{index}, $_->{fd}, TCX_INGRESS) // die "detaching failed: $!\n" }
    }
}

# Puts the program first. An older one goes only afterwards, so there is no gap.
sub ensure_filter {
    my ($link, $code) = @_;
    my ($name, $tcx) = (name_program($code), list_tcx($link));
    my $programs = $tcx // list_tc($link);
    my $own_count = grep { $_->{name} =~ /^$OWN_NAME$/ } @$programs;
    if ($own_count != 1 || $programs->[0]{name} ne $name) {
        die "the filter is not first, or is outdated\n" if $verb eq 'check';
        write_note($link->{index});
        my $fd = load_program($code);
        if ($tcx) { call_bpf(PROG_ATTACH, pack 'L4', $link->{index}, $fd, TCX_INGRESS, AT_HEAD) // die "attaching failed: $!\n" }
        else { attach_tc($link, $fd, $name, $programs) }
        detach_own($link, $programs);
    }
    die "an XDP program runs before the filter\n" if $link->{has_xdp};
}

sub remove_filter {
    my ($link) = @_;
    my $note = "$NOTES/$link->{index}";
    return if !-e $note;
    die "the filter is no longer needed\n" if $verb eq 'check';
    detach_own($link, list_tcx($link) // list_tc($link));
    if (-e "$note.qdisc" && run_tc(qw(qdisc show dev), $link->{name}) =~ /^qdisc clsact /m) {
        my $is_used = grep { run_tc(qw(filter show dev), $link->{name}, $_) } qw(ingress egress);
        run_tc(qw(qdisc delete dev), $link->{name}, 'clsact') if !$is_used;
    }
    unlink "$note.qdisc", $note;
}

sub parse_link {
    my ($line) = @_;
    my %link = (has_xdp => scalar $line =~ / mtu \d+ xdp/);
    @link{qw(index name)} = $line =~ /^(\d+): ([^:@]+)/;
    ($link{master}) = $line =~ / master (\S+)/;
    ($link{parent}) = $line =~ /^\S+ \S+@(\S+): .*\\ +(?:mac|ip)?vlan /;
    ($link{vlan}) = $line =~ /\\ +vlan protocol \S+ id (\d+)/;
    return \%link;
}

# Lists the conditions of each exception for a link. A card also gets those of the bridge, bond or VLAN whose packets it carries.
sub list_admitted {
    my ($link, $links) = @_;
    my @admitted;
    for (@exceptions) {
        my ($pattern, %ranges) = ($_->[0], source => $_->[1], destination => $_->[2]);
        next if $pattern =~ /^(.*)[+*]$/ ? index($link->{name}, $1) != 0 : $pattern ne $link->{name};
        push @admitted, [map { match_range($_, $ranges{$_}) } grep { $ranges{$_} ne $ANYWHERE } sort keys %ranges];
    }
    push @admitted, map { list_admitted($_, $links) } grep { $_->{name} eq ($link->{master} // '') } @$links;
    for my $upper (grep { ($_->{parent} // '') eq $link->{name} } @$links) {
        my @tag = $upper->{vlan} ? [vlan => 0xfff, $upper->{vlan}] : ();
        push @admitted, map { [@$_, @tag] } list_admitted($upper, $links);
    }
    return @admitted;
}

open my $lock, '<', $0 or die "$0: $!\n";
flock $lock, 2;    # the watcher and `sloth up` can run at once
my @links = map { parse_link($_) } `ip -o -d link show`;
die "the interfaces cannot be listed\n" if $?;
for my $link (@links) {
    my $is_named = grep { $_ eq $link->{name} } @interfaces;
    my @admitted = $is_named ? list_admitted($link, \@links) : [];
    my $admits_all = grep { !@$_ } @admitted;
    eval { $admits_all ? remove_filter($link) : ensure_filter($link, build_program(@admitted)) };
    print "$link->{name} ", $@ || "ok\n" if $@ || $is_named;
}
rmdir $NOTES if $verb eq 'attach';
