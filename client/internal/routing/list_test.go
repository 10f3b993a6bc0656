package routing

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func listWith(url string) []byte {
	const format = `{"self":"a","port":6632,"clientPort":50000,"challenge":"c",` +
		`"brokers":[{"id":"a","url":%q,"ready":true,"proof":"p"}]}`
	return fmt.Appendf(nil, format, url)
}

func TestAMembersURLIsOnlyAnAddress(t *testing.T) {
	t.Parallel()
	for url, isValid := range map[string]bool{
		"http://10.0.0.1:6632": true, "https://[fd00::1]:443": true, "https://broker-1.example.com:6632": true,
		"http://h": false, "http://h:0": false, "http://h:65536": false, "http://:1": false, "h:1": false, "": false,
		"http://h:1/": false, "http://h:1/path": false, "http://h:1?q": false, "http://u:p@h:1": false,
		"http://h:1\n": false, "http://" + strings.Repeat("h", maxText) + ":1": false,
	} {
		list, err := ParseList(listWith(url))
		require.NoError(t, err)
		require.Equal(t, isValid, len(list.members) == 1, url)
	}
}

func TestWhichConnectionsAreDirect(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		local, remote string
		want          bool
	}{
		"to the advertised address, through NAT": {"172.17.0.2:40000", "10.0.0.1:16632", true},
		"to that address in IPv6's form":         {"[::1]:40000", "[::ffff:10.0.0.1]:16632", true},
		"to a load balancer":                     {"10.0.0.7:50000", "10.0.0.9:16632", false},
		"to a proxy on the broker's machine":     {"10.0.0.7:50000", "10.0.0.1:80", false},
		"on loopback":                            {"127.0.0.1:50000", "127.0.0.1:6632", true},
		"to a proxy on loopback":                 {"127.0.0.1:50000", "127.0.0.1:8080", false},
		"to a tunnel that keeps the port":        {"127.0.0.1:40000", "127.0.0.1:6632", false},
	} {
		list, err := ParseList(listWith("http://broker:16632"))
		require.NoError(t, err)
		connection := Connection{
			Local: netip.MustParseAddrPort(test.local), Remote: netip.MustParseAddrPort(test.remote),
			Advertised: []netip.Addr{netip.MustParseAddr("10.0.0.1")},
		}
		require.Equal(t, test.want, list.endsAtSelf(connection), name)
	}
}

// checkList requires that whatever is accepted can be sent in a request.
func checkList(t *testing.T, body []byte) {
	list, err := ParseList(body)
	if err != nil {
		return
	}

	require.True(t, isToken(list.challenge))
	for _, m := range list.members {
		parsed := parseURL(t, m.URL)
		require.Nil(t, parsed.User)
		require.Empty(t, parsed.Path+parsed.RawQuery+parsed.Fragment)
		require.True(t, isToken(m.ID) && isToken(m.Proof) && m.host != "" && m.port != 0)
	}
}

func TestDamagedListsAreRefusedOrUsable(t *testing.T) {
	t.Parallel()
	const alphabet = "\"\\/:@?#[]%{},01a \n"
	random := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		body := listWith("http://10.0.0.1:6632")
		for range 1 + random.IntN(3) {
			body[random.IntN(len(body))] = alphabet[random.IntN(len(alphabet))]
		}
		checkList(t, body)
	}
}

func FuzzParseList(f *testing.F) {
	f.Add(listWith("http://10.0.0.1:6632"))
	f.Add(listWith("https://[fd00::1%25eth0]:443"))
	f.Fuzz(checkList)
}
