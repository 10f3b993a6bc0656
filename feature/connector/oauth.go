package connector

import (
	"net/http"
	"net/url"
	"regexp"
	"strings"
	"time"

	"golang.org/x/oauth2/clientcredentials"

	"waggle/internal/lib/secreturl"
	"waggle/internal/lib/tokencache"
)

// kafkaTokenTimeout bounds a token request for Kafka, which no attempt's timeout covers.
const kafkaTokenTimeout = 10 * time.Second

// The syntax of SASL extensions is that of RFC 7628, section 3.1.
var (
	validExtensionName  = regexp.MustCompile(`^[A-Za-z]+$`)
	validExtensionValue = regexp.MustCompile(`^[\x20-\x7e]+$`)
)

// parameterKeys names the key that sets each parameter of a token request.
var parameterKeys = map[string]string{
	"client_id": "clientId", "client_secret": "clientSecret", "scope": "scope", "audience": "audience",
}

// OAuth describes a request for a token with the client credentials grant.
type OAuth struct {
	// TokenURL is the endpoint that issues tokens.
	TokenURL string `yaml:"tokenUrl" need:"oauth2 kafkaoauth"`
	// ClientID names the client at the endpoint.
	ClientID string `yaml:"clientId" need:"oauth2 kafkaoauth"`
	// ClientSecret is the client's password.
	ClientSecret Secret `yaml:"clientSecret" need:"oauth2 kafkaoauth"`
	// Scope lists scopes, separated by spaces.
	Scope string `yaml:"scope" for:"oauth2 kafkaoauth"`
	// Audience names the service that the token is for.
	Audience string `yaml:"audience" for:"oauth2 kafkaoauth"`
	// ExtraParams are further form parameters, such as resource.
	ExtraParams map[string]Secret `yaml:"extraParams" for:"oauth2 kafkaoauth"`
}

// NewCache returns an empty cache that requests tokens with client.
func (o *OAuth) NewCache(client *http.Client) *tokencache.Cache {
	parameters := url.Values{}
	for name, value := range o.ExtraParams {
		parameters.Set(name, string(value))
	}
	if o.Audience != "" {
		parameters.Set("audience", o.Audience)
	}

	return tokencache.New(&clientcredentials.Config{
		ClientID:       o.ClientID,
		ClientSecret:   string(o.ClientSecret),
		TokenURL:       o.TokenURL,
		Scopes:         strings.Fields(o.Scope),
		EndpointParams: parameters,
	}, client)
}

// KafkaOAuth holds the settings of the SASL mechanism OAUTHBEARER.
type KafkaOAuth struct {
	OAuth
	// Extensions are sent to Kafka with the token. Confluent Cloud needs logicalCluster and identityPoolId.
	Extensions map[string]string `yaml:"extensions"`

	// Tokens is set by Load. It outlives the connector's clients, so that a reconnect requests no token.
	Tokens *tokencache.Cache
}

func (d *decoder) checkExtraParams(path string, o *OAuth) {
	for name := range o.ExtraParams {
		if key := parameterKeys[name]; key != "" {
			d.fail(path+".extraParams."+name, "has a key of its own; use %s", key)
		}
	}
}

func (d *decoder) checkKafkaOAuth(path string, c *Connection) {
	if c.SASLMechanism != "OAUTHBEARER" {
		d.require(c.OAuth == nil, path+".oauth", "needs saslMechanism: OAUTHBEARER")
		return
	}

	d.require(strings.HasPrefix(c.SecurityProtocol, "SASL"), path+".securityProtocol",
		"must be SASL_SSL or SASL_PLAINTEXT for OAUTHBEARER")
	d.require(c.SASLUsername == "" && c.SASLPassword == "", path+".saslMechanism",
		"OAUTHBEARER takes oauth in place of saslUsername and saslPassword")
	if c.OAuth == nil {
		d.fail(path+".oauth", "is required for OAUTHBEARER, with tokenUrl, clientId and clientSecret")
		return
	}

	path += ".oauth"
	d.checkURL(path+".tokenUrl", c.OAuth.TokenURL, "http")
	d.checkExtraParams(path, &c.OAuth.OAuth)
	for name, value := range c.OAuth.Extensions {
		d.require(validExtensionName.MatchString(name) && name != "auth", path+".extensions."+name,
			"a name has only letters, and is not auth")
		d.require(validExtensionValue.MatchString(value), path+".extensions."+name, "must be printable ASCII text")
	}

	c.OAuth.Tokens = c.OAuth.NewCache(newKafkaTokenClient(c.TLS))
}

// newKafkaTokenClient returns a client that keeps no connection, so that nothing has to close it.
func newKafkaTokenClient(t *TLS) *http.Client {
	return &http.Client{
		Transport: &http.Transport{
			Proxy:               secreturl.Proxy,
			TLSClientConfig:     t.TokenEndpointConfig(),
			TLSHandshakeTimeout: kafkaTokenTimeout,
			DisableKeepAlives:   true,
		},
		Timeout:       kafkaTokenTimeout,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}
