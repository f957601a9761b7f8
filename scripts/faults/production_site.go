package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/dns/dnsmessage"

	"quinto/cluster/certs"
	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

const (
	productionPage = "docs/how-to/production.md"
	alertRules     = "deploy/monitoring/alerts.yml"
	siteName       = "quinto.test" // the nodes are n1.quinto.test and so on
	alertSpeed     = 20            // all times in the alert rules are divided by this
	prometheusAddr = "127.0.0.1:9090"
)

// site is the installation that productionPage describes: three nodes, and a machine with HAProxy
// and Prometheus. Their files are taken from that page.
type site struct {
	*world
	front     *testcluster.Machine
	client    *http.Client // on the front machine
	addresses sync.Map     // what DNS answers: name → netip.Addr
	failed    map[*testcluster.Node]time.Time
	today     *diary
	acked     []string // ids of the records of all days before
}

func (s *site) path(parts ...string) string { return filepath.Join(s.dir, filepath.Join(parts...)) }

// fileOfPage returns what a command of the page writes to the file name.
func fileOfPage(page []byte, name string) (string, error) {
	found := regexp.MustCompile(`(?s)cat >\S*` + regexp.QuoteMeta(name) + ` <<EOF\n(.*?)EOF\n`).FindSubmatch(page)
	if found == nil {
		return "", fmt.Errorf("%s writes no %s", productionPage, name)
	}
	return string(found[1]), nil
}

// copyFromPage writes a file of the page to the path to, with the names and folders of this site.
// changes are further pairs of an old and a new text.
func (s *site) copyFromPage(name, to string, changes ...string) error {
	page, err := os.ReadFile(productionPage)
	if err != nil {
		return err
	}
	text, err := fileOfPage(page, name)
	if err != nil {
		return err
	}
	text = strings.NewReplacer(append(changes, "10.0.0.1", "n1."+siteName, "10.0.0.2", "n2."+siteName, "10.0.0.3", "n3."+siteName,
		"10.0.0.4", s.front.IP(), "/etc/quinto", s.dir, "/etc/haproxy", s.dir, "/usr/share/quinto", s.dir)...).Replace(text)
	return os.WriteFile(to, []byte(text), 0o600)
}

// fasterRules divides the waiting times and the ranges of alert rules by alertSpeed.
func fasterRules(rules []byte) []byte {
	times := regexp.MustCompile(`(for: |\[)(\d+[smh])\b`)
	return times.ReplaceAllFunc(rules, func(text []byte) []byte {
		parts := times.FindSubmatch(text)
		d, _ := time.ParseDuration(string(parts[2])) // the expression matches only durations
		return fmt.Appendf(nil, "%s%dms", parts[1], (d / alertSpeed).Milliseconds())
	})
}

// install starts everything. The nodes run the program binary.
func (s *site) install(ctx context.Context, binary string) error {
	proxies, err := servers.Tool(ctx, ".", "proxies")
	if err != nil {
		return err
	}
	prometheus, err := servers.Tool(ctx, ".", "prometheus")
	if err != nil {
		return err
	}
	if s.network, err = testcluster.NewNetwork(s.o.seed); err != nil {
		return err
	}
	s.ends = append(s.ends, s.network.Close)
	if s.front, err = s.network.AddMachine(); err != nil {
		return err
	}
	authority, err := certs.InitCA(s.dir, certs.CADays)
	if err != nil {
		return err
	}
	trust := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: siteName}
	trust.RootCAs.AddCert(authority)
	s.client = s.front.NewClient(trust)
	s.cluster, err = testcluster.New(testcluster.Options{Binary: binary, Dir: s.dir, Nodes: 3, Network: s.network, HTTPS: true, TLS: trust,
		Env:       []string{clockVariable + "=" + s.clocks(), "QUINTO_METRICS_ADDRESS=0.0.0.0:9888", "QUINTO_CLUSTER_STATUS_PRINCIPALS=account:" + writer},
		NodeFlags: func(n *testcluster.Node) []string { return []string{"--ini", s.path(n.Name + ".ini")} }})
	if err != nil {
		return err
	}
	s.cluster.INI = s.path("n1.ini") // for commands
	if err := errors.Join(s.serveNames(), certs.InitKeys(s.path("gossip.key")), each(s.cluster.Nodes, s.installNode)); err != nil {
		return err
	}
	if err := errors.Join(each(s.cluster.Nodes, start), s.whole(ctx)); err != nil {
		return err
	}
	return errors.Join(s.startHAProxy(proxies), s.startPrometheus(prometheus))
}

func (s *site) installNode(n *testcluster.Node) error {
	d, err := newDisk(s.dir, n, smallDisk)
	if err != nil {
		return err
	}
	s.disks = append(s.disks, d)
	s.register(n)
	return errors.Join(s.issue(n.Name), s.copyFromPage("quinto.ini", s.path(n.Name+".ini"), "/node.", "/"+n.Name+".",
		"$(openssl rand -hex 32)", servers.Secret, "/var/backups/quinto", s.path("backups"), "quinto.backup_node = n3", "",
		"quinto.password_min_length = 12", "")) // the password of each client is its name
}

// issue makes or renews the certificate NAME.pem.
func (s *site) issue(name string) error {
	_, err := certs.IssueNode(s.dir, certs.NodeRequest{Name: name, Addresses: []string{siteName}, Days: certs.NodeDays, Replace: true})
	return err
}

func (s *site) startHAProxy(folder string) error {
	err := errors.Join(s.issue("site"), os.Rename(s.path("site.key"), s.path("site.pem.key")),
		s.copyFromPage("haproxy.cfg", s.path("haproxy.cfg"), "user haproxy", "maxconn 400", "group haproxy", "",
			"shutdown-sessions", "shutdown-sessions resolvers default resolve-opts allow-dup-ip"))
	if err != nil {
		return err
	}
	return s.startOnFront(folder, "haproxy", "-db", "-f", s.path("haproxy.cfg"))
}

func (s *site) startPrometheus(folder string) error {
	rules, err := os.ReadFile(alertRules)
	err = errors.Join(err, os.WriteFile(s.path("alerts.yml"), fasterRules(rules), 0o600),
		s.copyFromPage("prometheus.yml", s.path("prometheus.yml"), "15s", "1s"))
	if err != nil {
		return err
	}
	return s.startOnFront(folder, "prometheus", "--config.file", s.path("prometheus.yml"),
		"--storage.tsdb.path", s.path("prometheus"), "--web.listen-address", prometheusAddr)
}

func (s *site) startOnFront(folder, program string, args ...string) error {
	p, err := s.front.Start(s.path(program+".log"), exec.Command(filepath.Join(folder, program), args...))
	if err == nil {
		s.ends = append(s.ends, p.Kill)
	}
	return err
}

// register puts the address of a node into DNS. The other nodes only get its name, so their flags
// never change.
func (s *site) register(n *testcluster.Node) {
	name := n.Name + "." + siteName
	s.addresses.Store(name+".", netip.MustParseAddrPort(n.HTTP).Addr())
	n.Peer, n.Gossip = name+":7888", name+":7988"
}

// serveNames starts a DNS server on the front machine, and makes all programs ask it. The mount is
// only seen by this process and its children: see isolate.
func (s *site) serveNames() error {
	var conn net.PacketConn
	err := s.front.Run(func() (err error) {
		conn, err = net.ListenPacket("udp4", s.front.IP()+":53")
		return err
	})
	if err != nil {
		return err
	}
	s.ends = append(s.ends, conn.Close)
	go func() {
		for packet := make([]byte, 1500); ; {
			n, from, err := conn.ReadFrom(packet)
			if err != nil {
				return
			}
			if answer, err := s.resolve(packet[:n]); err == nil {
				_, _ = conn.WriteTo(answer, from) // the client asks again
			}
		}
	}()
	file := s.path("resolv.conf")
	return errors.Join(os.WriteFile(file, []byte("nameserver "+s.front.IP()+"\n"), 0o644), tool("mount", "--bind", file, "/etc/resolv.conf"))
}

func (s *site) resolve(query []byte) ([]byte, error) {
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil {
		return nil, err
	}
	m.Response, m.Authoritative, m.Additionals = true, true, nil
	for _, q := range m.Questions {
		found, _ := s.addresses.Load(q.Name.String())
		if addr, ok := found.(netip.Addr); ok && q.Type == dnsmessage.TypeA {
			m.Answers = append(m.Answers, dnsmessage.Resource{
				Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: addr.As4()}})
		}
	}
	return m.Pack()
}
