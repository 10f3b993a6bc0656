package routing

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"waggle/internal/domain/discoverywire"
)

// maxText bounds the IDs, URLs, challenges and proofs of a list.
const maxText = 256

// List is a broker's list of brokers, once it has been checked. The zero value is an empty one.
type List struct {
	selfID, challenge string
	// port and clientPort are those of the connection, as the broker sees them.
	port, clientPort int
	members          []member
}

// member is an entry of a list, and the parts of its URL.
type member struct {
	discoverywire.Broker
	scheme string
	host   string
	port   uint16
}

// Connection is the one on which a list was read, as the client sees it.
type Connection struct {
	// Local and Remote are its two ends.
	Local, Remote netip.AddrPort
	// Advertised are the addresses of the List's SelfHost.
	Advertised []netip.Addr
}

var errBadText = errors.New("a text is empty, too long or not printable ASCII")

// ParseList decodes a list. It leaves out a member whose URL is more than a scheme, a host and a port.
func ParseList(body []byte) (List, error) {
	var sent discoverywire.List
	if err := json.Unmarshal(body, &sent); err != nil {
		return List{}, fmt.Errorf("decode list of brokers: %w", err)
	}
	if !isToken(sent.Self) || !isToken(sent.Challenge) {
		return List{}, fmt.Errorf("decode list of brokers: %w", errBadText)
	}

	list := List{selfID: sent.Self, challenge: sent.Challenge, port: sent.Port, clientPort: sent.ClientPort}
	for _, broker := range sent.Brokers {
		peer := member{Broker: broker}
		if peer.parse() {
			list.members = append(list.members, peer)
		}
	}
	return list, nil
}

func (m *member) parse() bool {
	if !isToken(m.ID) || !isToken(m.URL) || !isToken(m.Proof) {
		return false
	}

	parsed, err := url.Parse(m.URL)
	if err != nil || m.URL != parsed.Scheme+"://"+parsed.Host || parsed.Hostname() == "" {
		return false
	}
	port, err := strconv.ParseUint(parsed.Port(), 10, 16)
	if err != nil || port == 0 {
		return false
	}

	m.scheme, m.host, m.port = parsed.Scheme, parsed.Hostname(), uint16(port)
	return true
}

// isToken reports whether a text can be a header's value, and be logged.
func isToken(text string) bool {
	isPrintable := !strings.ContainsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
	return text != "" && len(text) <= maxText && isPrintable
}

func (l *List) self() (member, bool) {
	at := slices.IndexFunc(l.members, func(m member) bool { return m.ID == l.selfID })
	if at < 0 {
		return member{}, false
	}
	return l.members[at], true
}

// SelfHost returns the host that the responding broker advertises, or "".
func (l *List) SelfHost() string {
	self, _ := l.self()
	return self.host
}

// endsAtSelf reports whether the connection ends at the responding broker, and not at a proxy.
func (l *List) endsAtSelf(c Connection) bool {
	self, found := l.self()
	if !found {
		return false
	}

	remote := c.Remote.Addr().Unmap()
	if remote.IsLoopback() {
		return int(c.Remote.Port()) == l.port && int(c.Local.Port()) == l.clientPort
	}
	isRemote := func(address netip.Addr) bool { return address.Unmap() == remote }
	return c.Remote.Port() == self.port && slices.ContainsFunc(c.Advertised, isRemote)
}
