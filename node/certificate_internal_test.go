package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"math/big"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"waggle/api"
)

// Authority signs certificates for tests. File is its own, for SSL_CERT_FILE.
type Authority struct {
	File        string
	certificate *x509.Certificate
	key         *ecdsa.PrivateKey
}

// NewAuthority makes one.
func NewAuthority(t testing.TB) *Authority {
	t.Helper()
	a := &Authority{}
	a.File, _ = a.sign(t, &x509.Certificate{IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign})
	return a
}

// Certify writes a certificate for names or addresses, and its key.
func (a *Authority) Certify(t testing.TB, names ...string) (certFile, keyFile string) {
	t.Helper()
	template := &x509.Certificate{ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}}
	for _, name := range names {
		if ip := net.ParseIP(name); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	return a.sign(t, template)
}

// sign signs with the authority's key, or makes it the authority.
func (a *Authority) sign(t testing.TB, template *x509.Certificate) (certFile, keyFile string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template.SerialNumber = big.NewInt(time.Now().UnixNano())
	template.Subject = pkix.Name{CommonName: "a test"}
	template.NotBefore, template.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	if a.key == nil {
		a.certificate, a.key = template, key
	}
	encoded, err := x509.CreateCertificate(rand.Reader, template, a.certificate, key.Public(), a.key)
	require.NoError(t, err)
	if template.IsCA {
		a.certificate, err = x509.ParseCertificate(encoded)
		require.NoError(t, err)
	}
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	folder := t.TempDir()
	certFile, keyFile = filepath.Join(folder, "cert.pem"), filepath.Join(folder, "key.pem")
	require.NoError(t, os.WriteFile(certFile, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: encoded}), 0o600))
	require.NoError(t, os.WriteFile(keyFile, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o600))
	return certFile, keyFile
}

func TestBadCertificatesAreRefusedWithTheirFlag(t *testing.T) {
	t.Parallel()
	authority := NewAuthority(t)
	cert, key := authority.Certify(t, "a")
	_, other := authority.Certify(t, "a")
	for name, row := range map[string]struct{ cert, key, flag, says string }{
		"only a certificate":    {cert, "", "--tls-key", "--tls-cert requires the matching private key"},
		"only a key":            {"", key, "--tls-cert", "--tls-key requires the matching certificate"},
		"no such certificate":   {cert + ".gone", key, "--tls-cert", "no such file"},
		"no such key":           {cert, key + ".gone", "--tls-key", "no such file"},
		"somebody else's key":   {cert, other, "--tls-cert", "does not match"},
		"no certificate at all": {key, key, "--tls-cert", "but did find a private key"},
	} {
		config := DefaultConfig("1.2.3")
		config.DatabaseURL, config.TLSCert, config.TLSKey = "postgres://x/y", row.cert, row.key
		err := config.Validate()
		require.ErrorContains(t, err, row.flag+" (WAGGLE_TLS_", name)
		require.ErrorContains(t, err, row.says, name)
	}
}

func TestARenewedCertificateIsTakenWithoutARestart(t *testing.T) {
	t.Parallel()
	authority := NewAuthority(t)
	certFile, keyFile := authority.Certify(t, "old")
	core, logged := observer.New(zap.WarnLevel)
	c, err := openCertificate(certFile, keyFile, zap.New(core))
	require.NoError(t, err)
	shown := func() string { return c.current().Leaf.DNSNames[0] }
	require.Equal(t, "old", shown())

	newCert, newKey := authority.Certify(t, "new")
	require.NoError(t, os.Rename(newCert, certFile))
	require.Equal(t, "old", shown(), "its key has not come yet")
	require.Equal(t, "old", shown())
	require.Equal(t, 1, logged.Len(), "that is said once")
	require.NoError(t, os.Rename(newKey, keyFile))
	require.Equal(t, "new", shown())
	require.Same(t, c.current(), c.current(), "files that stay are not read again")
	require.NoError(t, os.Remove(certFile))
	require.Equal(t, "new", shown())
}

// Whoever renews a key may give the right to read it only after it stands there. That changes nothing by which a file is known.
func TestACertificateThatCouldNotBeReadIsTriedAgain(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		authority := NewAuthority(t)
		certFile, keyFile := authority.Certify(t, "old")
		core, logged := observer.New(zap.WarnLevel)
		c, err := openCertificate(certFile, keyFile, zap.New(core))
		require.NoError(t, err)
		shown := func() string { return c.current().Leaf.DNSNames[0] }

		newCert, newKey := authority.Certify(t, "new")
		content, err := os.ReadFile(newKey)
		require.NoError(t, err)
		replaced := time.Now()
		write := func(content []byte) { // root may read everything: what cannot be read has to be nonsense
			require.NoError(t, os.WriteFile(keyFile, content, 0o600))
			require.NoError(t, os.Chtimes(keyFile, replaced, replaced))
		}
		require.NoError(t, os.Rename(newCert, certFile))
		write(make([]byte, len(content)))
		require.Equal(t, "old", shown())
		time.Sleep(certificateRetry)
		require.Equal(t, "old", shown())
		require.Equal(t, 1, logged.Len(), "that is said once")
		write(content)
		require.Equal(t, "old", shown(), "not in every handshake")
		time.Sleep(certificateRetry)
		require.Equal(t, "new", shown())
		require.Same(t, c.current(), c.current(), "files that were read are not read again")
	})
}

// A broker hands on the token of its caller: only to one that has a certificate of the same cluster.
func TestTokensGoToVerifiedPeersOnly(t *testing.T) {
	t.Parallel()
	ours := NewAuthority(t)
	own := func(file, key string) *cluster {
		certificate, err := openCertificate(file, key, zap.NewNop())
		require.NoError(t, err)
		return &cluster{certificate: certificate}
	}
	shared, sharedKey := ours.Certify(t, "waggle.example.com")
	// A file may hold the authority too, behind the certificate.
	authority, err := os.ReadFile(ours.File)
	require.NoError(t, err)
	chained, chainedKey := ours.Certify(t, "one.example.com", "waggle.example.com")
	file, err := os.OpenFile(chained, os.O_APPEND|os.O_WRONLY, 0)
	require.NoError(t, err)
	_, err = file.Write(authority)
	require.NoError(t, err)
	require.NoError(t, file.Close())

	for name, row := range map[string]struct {
		caller *cluster
		peer   *certificate
		says   string
	}{
		"the same certificate":        {own(shared, sharedKey), own(shared, sharedKey).certificate, ""},
		"a name in common":            {own(chained, chainedKey), own(ours.Certify(t, "two.example.com", "waggle.example.com")).certificate, ""},
		"its address":                 {own(chained, chainedKey), own(ours.Certify(t, "127.0.0.1")).certificate, ""},
		"no name in common":           {own(chained, chainedKey), own(ours.Certify(t, "two.example.com")).certificate, "127.0.0.1"},
		"a name, by another signer":   {own(chained, chainedKey), own(NewAuthority(t).Certify(t, "waggle.example.com")).certificate, "unknown authority"},
		"no certificate, clear text":  {own(chained, chainedKey), nil, "token unencrypted"},
		"a caller without TLS itself": {&cluster{}, own(shared, sharedKey).certificate, "certificate"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var heard []string
			peer := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				heard = append(heard, r.Header.Get("Authorization"))
			}))
			peer.Config.ErrorLog = zap.NewStdLog(zap.NewNop())
			scheme := "http://"
			if row.peer != nil { // StartTLS would show a certificate of its own
				scheme, peer.Listener = "https://", tls.NewListener(peer.Listener, row.peer.forListener())
			}
			peer.Start()
			address := scheme + peer.Listener.Addr().String()
			row.caller.peers = directoryOf(t, address)
			_, err := row.caller.post(t.Context(), address, api.Caller{Authorization: "Bearer secret"})
			peer.Close()
			if row.says == "" {
				require.NoError(t, err)
				require.Equal(t, []string{"Bearer secret"}, heard)
				return
			}
			require.ErrorContains(t, err, row.says)
			require.Empty(t, heard)
		})
	}
}
