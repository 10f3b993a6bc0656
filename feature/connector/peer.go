package connector

import (
	"errors"
	"net/url"
	"slices"
	"strings"

	"waggle/internal/lib/secreturl"
	"waggle/internal/storage/pgconnect"
)

// amqpTLSParameters are the query parameters of an AMQP URL that do the job of a tls block.
var amqpTLSParameters = []string{"cacertfile", "certfile", "keyfile", "server_name_indication"}

// amqpParameters are all query parameters that the driver applies.
var amqpParameters = slices.Concat([]string{"heartbeat", "channel_max", "auth_mechanism"}, amqpTLSParameters)

// checkSourcePeer checks how a source secures its connection.
func (d *decoder) checkSourcePeer(path string, s *Source) {
	if s.Type == "http" && s.TLS != nil {
		d.fail(path+".tls", "does not apply to an HTTP source, which uses the certificate of the broker's listener")
		return
	}

	d.checkConnection(path, s.Type, &s.Connection)
	d.checkAMQPURL(path, s.TLS, "connectionUrl", string(s.ConnectionURL))
}

// checkDestinationPeer checks how a destination secures its connection.
func (d *decoder) checkDestinationPeer(path string, c *Destination) {
	d.checkConnection(path, c.Type, &c.Connection)
	d.checkAMQPURL(path, c.TLS, "url", string(c.URL))
	d.checkSecuredURL(path, c.TLS, "baseUrl", string(c.BaseURL), "http")
	if c.Auth != nil {
		d.checkExtraParams(path+".auth", &c.Auth.OAuth)
	}
}

func (d *decoder) checkConnection(path, kind string, c *Connection) {
	d.checkTLS(path, c.TLS)

	switch kind {
	case "kafka":
		d.checkKafka(path, c)
	case "nats":
		d.checkNATS(path, c)
	}
}

func (d *decoder) checkAMQPURL(path string, t *TLS, key, address string) {
	d.checkSecuredURL(path, t, key, address, "amqp")

	u, err := url.Parse(address)
	if err != nil {
		return
	}

	query := u.Query()
	for _, name := range amqpTLSParameters {
		switch {
		case t != nil && query.Has(name):
			d.fail(path+".tls", "cannot be combined with the parameter %s in %s; move it to tls", name, key)
		case u.Scheme == "amqp" && query.Get(name) != "":
			d.fail(path+"."+key, "its TLS parameters have no effect on a plaintext connection; begin it with amqps://")
		}
	}

	if (query.Get("certfile") == "") != (query.Get("keyfile") == "") {
		d.warn(path+"."+key, "presents no client certificate; give both of the parameters certfile and keyfile")
	}
	for name := range query {
		if !slices.Contains(amqpParameters, name) { // not quoted, because it may be a part of a mistyped password
			d.warn(path+"."+key, "has a parameter without effect; keep only %s", strings.Join(amqpParameters, ", "))
		}
	}
}

func (d *decoder) checkKafka(path string, c *Connection) {
	d.require(c.TLS == nil || strings.HasSuffix(c.SecurityProtocol, "SSL"), path+".tls",
		"has no effect on a plaintext connection; set securityProtocol to SSL or SASL_SSL")
	if c.SASLMechanism != "" && !strings.HasPrefix(c.SecurityProtocol, "SASL") {
		d.fail(path+".saslMechanism", "has no effect without a login; set securityProtocol to SASL_SSL, or remove it")
	}
	d.checkKafkaOAuth(path, c)
	d.require(!strings.Contains(c.BootstrapServers, "@"), path+".bootstrapServers",
		"must be a list of host:port; put credentials in saslUsername and saslPassword")
}

// checkNATS accepts a tls block with nats://, because NATS upgrades such a connection. The block makes that mandatory.
func (d *decoder) checkNATS(path string, c *Connection) {
	first, _, _ := strings.Cut(string(c.Servers), ",")
	d.checkSecuredURL(path, c.TLS, "servers", strings.TrimSpace(first), "ws")
	d.checkNATSLogin(path, c)
	d.checkNATSServers(path+".servers", string(c.Servers))
	if c.Password != "" && c.Username == "" {
		d.warn(path+".password", "has no effect without username; add that, or use token")
	}

	for server := range strings.SplitSeq(string(c.Servers), ",") {
		d.checkNATSServer(path, c, strings.TrimSpace(server))
	}
}

// checkNATSServer reports what the library ignores in, or because of, one URL of servers.
func (d *decoder) checkNATSServer(path string, c *Connection, server string) {
	scheme, _, hasScheme := strings.Cut(strings.ToLower(server), "://")
	if hasScheme && !slices.Contains([]string{"nats", "tls", "ws", "wss"}, scheme) {
		d.fail(path+".servers", "has an unknown scheme, which would not require TLS; "+
			"use nats://, tls://, ws:// or wss://")
	}

	replaced := map[string]Secret{"username": Secret(c.Username), "token": c.Token, "nkeySeed": c.NKeySeed}
	for key, value := range replaced {
		if value != "" && strings.Contains(server, "@") {
			d.warn(path+"."+key, "is replaced by the credentials in the URL of servers; remove one of them")
		}
	}
}

// checkDatabaseURL does not quote the parser's error, which may hold a part of the URL.
func (d *decoder) checkDatabaseURL(path string, address Secret) {
	_, err := pgconnect.Parse(string(address))
	switch {
	case address == "" || err == nil:
	case errors.Is(err, secreturl.ErrMalformed), errors.Is(err, secreturl.ErrMalformedKeywords):
		d.fail(path, "must be a PostgreSQL URL: %v", err)
	case strings.Contains(err.Error(), "failed to configure TLS"):
		d.fail(path, "has unusable TLS settings; check sslmode, and the PEM files in sslrootcert, sslcert and sslkey")
	default:
		d.fail(path, "must be a PostgreSQL URL")
	}
}
