package dashboard

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	publicHost = "waggle.example:8080"
	upstream   = "10.0.0.5:6632"
)

// submit posts a form as a proxy forwards it. headers holds pairs of names and values.
func submit(host, origin string, headers ...string) (api *stubAPI, status int, body string) {
	api = &stubAPI{status: http.StatusOK}
	response := api.send(http.MethodPost, "http://"+host+purgePage, "", append(headers, "Origin", origin)...)
	return api, response.Code, response.Body.String()
}

func TestFormsWorkBehindProxies(t *testing.T) {
	onStoppedClock(t, func(t *testing.T) {
		const plain = "http://" + publicHost
		for name, row := range map[string]struct {
			host, origin string
			headers      []string
			// checked is the host that the API compares with --allowed-hosts.
			checked string
		}{
			"Host is kept": {publicHost, plain, nil, publicHost},
			"TLS ends at a proxy that replaces Host": {
				upstream, "https://waggle.example", []string{"Sec-Fetch-Site", "same-origin"}, upstream,
			},
			"Apache without ProxyPreserveHost": {upstream, plain, []string{"X-Forwarded-Host", publicHost}, publicHost},
			"nginx with $host and X-Forwarded-Port": {
				"waggle.example", plain, []string{"X-Forwarded-Port", "8080"}, publicHost,
			},
			"nginx with $host:$server_port": {"waggle.example:80", "http://waggle.example", nil, "waggle.example"},
			"an IPv6 address": {
				upstream, "http://[fd00::1]:81", []string{"X-Forwarded-Host", "[fd00::1]:81"}, "[fd00::1]:81",
			},
			"a rebound name claims to be localhost": {
				"rebound.example", "http://rebound.example",
				[]string{"X-Forwarded-Host", "localhost"},
				"rebound.example",
			},
		} {
			api, status, _ := submit(row.host, row.origin, row.headers...)

			require.Equal(t, http.StatusSeeOther, status, name)
			require.Equal(t, row.checked, api.requests[0].Host, name)
		}
	})
}

func TestARefusedFormNamesTheCause(t *testing.T) {
	onStoppedClock(t, func(t *testing.T) {
		const plain, other = "http://" + publicHost, "http://other.example:8080"
		const hosts, ports = "name different hosts", "have different ports"
		for name, row := range map[string]struct {
			host, origin string
			headers      []string
			cause        string
		}{
			"nginx with a bare proxy_pass": {upstream, plain, nil, hosts},
			"nginx with $host":             {"waggle.example", plain, nil, ports},
			"another site":                 {upstream, other, []string{"X-Forwarded-Host", publicHost}, hosts},
			"another port": {
				"waggle.example", "http://waggle.example:81", []string{"X-Forwarded-Port", "8080"}, ports,
			},
			"an entry before the proxy's": {
				upstream, other, []string{"X-Forwarded-Host", "other.example:8080, " + publicHost}, hosts,
			},
			"the browser says so": {
				upstream, plain,
				[]string{"X-Forwarded-Host", publicHost, "Sec-Fetch-Site", "same-site"},
				"Sec-Fetch-Site header says",
			},
			"an opaque origin": {publicHost, "null", nil, "does not name the page"},
		} {
			api, status, body := submit(row.host, row.origin, row.headers...)

			require.Equal(t, http.StatusForbidden, status, name)
			require.Empty(t, api.requests, name)
			for _, want := range []string{row.cause, row.host, row.origin} {
				require.Contains(t, body, want, name)
			}
			proxyAtFault := row.cause == hosts || row.cause == ports
			require.Equal(t, proxyAtFault, strings.Contains(body, "proxy_set_header Host $http_host;"), name)
			require.NotContains(t, body, "live.js", "a refresh would replace the explanation")
		}
	})
}

func TestARefusalShowsHeadersAsShortText(t *testing.T) {
	t.Parallel()
	_, _, body := submit(upstream, "<i>"+strings.Repeat("x", maxShownHeader))

	require.Contains(t, body, "&lt;i&gt;"+strings.Repeat("x", maxShownHeader-3)+"…")
}

func TestAPrefixThatIsNotStrippedIsExplained(t *testing.T) {
	t.Parallel()
	api := &stubAPI{status: http.StatusOK}
	for _, prefix := range []string{"/tools/waggle", "/"} {
		response := api.send(http.MethodGet, "http://"+publicHost+prefix+"/ui/queues", "")
		require.Equal(t, http.StatusNotFound, response.Code)
		require.Contains(t, response.Body.String(), "begins with "+prefix+"/ui/")
	}
	require.Equal(t, http.StatusOK, api.send(http.MethodGet, "/waggle/ui/assets/style.css", "").Code)
	require.Empty(t, api.requests)

	api.send(http.MethodGet, "/api/v1/kv/ui/key", "")
	api.send(http.MethodPost, "/waggle"+purgePage, "")
	require.Len(t, api.requests, 2)
	require.Equal(t, "/waggle/ui/do", api.requests[1].URL.Path, "no action runs below a prefix")
}

func TestSignInNamesAProxysToken(t *testing.T) {
	t.Parallel()
	for header, named := range map[string]bool{"Bearer a.b.c": true, "Basic abc": false} {
		body := (&stubAPI{}).send(http.MethodGet, "/ui/sign-in", "", "Authorization", header).Body.String()
		require.Equal(t, named, strings.Contains(body, "takes precedence"), header)
	}
}

func TestAHostThatIsNotAllowedIsNamed(t *testing.T) {
	t.Parallel()
	api := &stubAPI{status: http.StatusForbidden, body: `{"error":"not allowed","code":"host_not_allowed"}`}
	body := api.send(http.MethodGet, "http://"+publicHost+"/ui/queues", "").Body.String()

	require.Contains(t, body, "The request is for the host waggle.example, which is not in")
}
