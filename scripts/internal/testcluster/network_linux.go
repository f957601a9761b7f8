package testcluster

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	maxHosts   = 250   // in one network, because of the last byte of an address
	wireMTU    = 60000 // large, because each packet costs a switch between kernel and process
	wireDevice = "wire0"
	// The addresses are in 127/8, which every node treats as loopback, so that plaintext is
	// allowed. Inside a namespace, they are routed over the device.
	wirePrefix = "127.77."
)

// Network is a switch in this process, with a network namespace for each node. Everything that
// nodes send to each other passes through it, so rules here can cause every network fault. It
// needs root, /dev/net/tun and the program ip. Everything it creates ends with this process.
type Network struct {
	// MTU is the size of packets, for hosts that are added later. Slow links need small ones.
	MTU int

	mu    sync.Mutex
	hosts []*netHost
	links map[route]Link
	lines map[route]*line
	rand  *rand.Rand
}

// line is a route, as it is without faults.
type line struct {
	Link
	sent    int64     // bytes
	free    time.Time // when it has carried all that it has taken
	delayed [][]byte
}

// maxQueue is for how long a packet can wait for a slow link. A router would drop it then.
const maxQueue = 100 * time.Millisecond

// line returns that of a route. The caller holds mu.
func (w *Network) line(r route) *line {
	if w.lines[r] == nil {
		w.lines[r] = new(line)
	}
	return w.lines[r]
}

type route struct {
	plane    Plane
	from, to int
}

type netHost struct {
	network *Network
	number  int
	ns      *os.File // of the network namespace
	tun     *os.File
}

// NewNetwork creates a network. seed determines its random choices. The error is ErrNoNetwork,
// with the reason.
func NewNetwork(seed uint64) (*Network, error) {
	w := &Network{links: map[route]Link{}, lines: map[route]*line{}, MTU: wireMTU, rand: rand.New(rand.NewPCG(seed, 1))}
	h, err := w.add() // a trial, because the first host shows what is missing
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNoNetwork, err)
	}
	w.hosts = nil
	return w, h.close()
}

func (w *Network) add() (host, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.hosts) >= maxHosts {
		return nil, errors.New("testcluster: too many hosts")
	}
	h := &netHost{network: w, number: len(w.hosts) + 1}
	done := make(chan error, 1)
	go func() {
		// The thread is never unlocked. It ends with the goroutine, and nothing else may run in
		// its namespace.
		runtime.LockOSThread()
		done <- h.open()
	}()
	if err := <-done; err != nil {
		return nil, errors.Join(err, h.close())
	}
	w.hosts = append(w.hosts, h)
	go h.receive()
	return h, nil
}

// open creates a namespace for the current thread, and the device in it.
func (h *netHost) open() error {
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		return fmt.Errorf("unshare: %w", err)
	}
	var err error
	if h.ns, err = os.Open("/proc/thread-self/ns/net"); err != nil {
		return err
	}
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("/dev/net/tun: %w", err)
	}
	req, err := unix.NewIfreq(wireDevice)
	if err == nil {
		req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
		err = unix.IoctlIfreq(fd, unix.TUNSETIFF, req)
	}
	if err != nil {
		_ = unix.Close(fd)
		return fmt.Errorf("tun device: %w", err)
	}
	h.tun = os.NewFile(uintptr(fd), wireDevice)
	if err := allowLocalnet(); err != nil {
		return err
	}
	for _, args := range []string{
		"link set lo up", "addr add 127.0.0.1/32 dev lo", "addr del 127.0.0.1/8 dev lo",
		fmt.Sprintf("link set %s mtu %d up", wireDevice, h.network.MTU),
		"addr add " + h.addr(RaftPlane) + "/24 dev " + wireDevice,
		"addr add " + h.addr(GossipPlane) + "/24 dev " + wireDevice,
	} {
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %s: %w: %s", args, err, out)
		}
	}
	return nil
}

// allowLocalnet allows addresses in 127/8 on the device. If this process may not write to
// /proc/sys, there can be no Network.
func allowLocalnet() error {
	all, err := filepath.Glob("/proc/sys/net/ipv4/conf/*/route_localnet")
	if err != nil || len(all) == 0 {
		return errors.Join(errors.New("no /proc/sys/net/ipv4/conf"), err)
	}
	for _, path := range all {
		if err := os.WriteFile(path, []byte("1"), 0); err != nil {
			return err
		}
	}
	return nil
}

func (h *netHost) addr(p Plane) string { return fmt.Sprintf("%s%d.%d", wirePrefix, p, h.number) }

func (h *netHost) run(f func() error) error {
	done := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends here
		err := unix.Setns(int(h.ns.Fd()), unix.CLONE_NEWNET)
		if err == nil {
			err = f()
		}
		done <- err
	}()
	return <-done
}

func (h *netHost) enter(f func() error) error {
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		return err
	}
	defer own.Close()
	if err := unix.Setns(int(h.ns.Fd()), unix.CLONE_NEWNET); err != nil {
		return err
	}
	return errors.Join(f(), unix.Setns(int(own.Fd()), unix.CLONE_NEWNET))
}

func (h *netHost) close() error {
	var errs []error
	for _, f := range []*os.File{h.tun, h.ns} {
		if f != nil {
			errs = append(errs, f.Close())
		}
	}
	return errors.Join(errs...)
}

// receive reads the packets from the namespace until the device is closed.
func (h *netHost) receive() {
	for packet := make([]byte, wireMTU); ; {
		n, err := h.tun.Read(packet)
		if err != nil {
			return
		}
		h.network.send(h.number, packet[:n])
	}
}

// send passes a packet on, delays it or drops it.
func (w *Network) send(from int, packet []byte) {
	r, ok := destination(from, packet)
	if !ok {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if r.to > len(w.hosts) {
		return
	}
	to, line := w.hosts[r.to-1], w.line(r)
	l := cmp.Or(w.links[r], line.Link)
	if l.Down || l.Loss > 0 && w.rand.Float64() < l.Loss {
		return
	}
	now := time.Now()
	queue := max(line.free.Sub(now), 0)
	if l.Mbit > 0 {
		if queue > maxQueue {
			return
		}
		queue += time.Duration(float64(8*len(packet)) / l.Mbit * float64(time.Microsecond))
		line.free = now.Add(queue)
	}
	if line.sent += int64(len(packet)); queue+l.Delay+l.Jitter == 0 {
		_, _ = to.tun.Write(packet) // a full queue or a dead node loses packets
		return
	}
	line.delayed = append(line.delayed, bytes.Clone(packet))
	time.AfterFunc(queue+l.Delay+time.Duration((2*w.rand.Float64()-1)*float64(l.Jitter)), func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		_, _ = to.tun.Write(line.delayed[0]) // the oldest, whichever timer is first
		line.delayed = line.delayed[1:]
	})
}

// destination parses an IPv4 header.
func destination(from int, packet []byte) (route, bool) {
	if len(packet) < 20 || packet[0]>>4 != 4 {
		return route{}, false
	}
	to := netip.AddrFrom4([4]byte(packet[16:20])).As4()
	r := route{plane: Plane(to[2]), from: from, to: int(to[3])}
	return r, to[0] == 127 && to[1] == 77 && r.plane < planes && r.to > 0
}

// Set sets the faults on the way from one node to another, on one plane.
func (w *Network) Set(p Plane, from, to *Node, l Link) {
	a, ok := from.host.(*netHost)
	b, ok2 := to.host.(*netHost)
	if !ok || !ok2 || a == b {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.links[route{p, a.number, b.number}] = l
}

// Connect says how the way between two nodes is in both directions, while it has no fault.
func (w *Network) Connect(a, b *Node, l Link) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for p := range Plane(planes) {
		w.line(between(p, a, b)).Link, w.line(between(p, b, a)).Link = l, l
	}
}

// Sent returns the bytes that one node has sent to another on the RaftPlane.
func (w *Network) Sent(from, to *Node) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.line(between(RaftPlane, from, to)).sent
}

func between(p Plane, from, to *Node) route {
	return route{p, from.host.(*netHost).number, to.host.(*netHost).number}
}

// Unplug drops all packets from and to the present host of a node, also those of later hosts,
// until Heal. Unlike after a kill, nobody is told that a connection has ended.
func (w *Network) Unplug(n *Node) {
	h, ok := n.host.(*netHost)
	if !ok {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for p := range Plane(planes) {
		for other := 1; other <= maxHosts; other++ {
			w.links[route{p, h.number, other}] = Link{Down: true}
			w.links[route{p, other, h.number}] = Link{Down: true}
		}
	}
}

// Heal removes all faults.
func (w *Network) Heal() {
	w.mu.Lock()
	defer w.mu.Unlock()
	clear(w.links)
}

// Close removes all devices. End the nodes first.
func (w *Network) Close() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	var errs []error
	for _, h := range w.hosts {
		errs = append(errs, h.close())
	}
	return errors.Join(errs...)
}
