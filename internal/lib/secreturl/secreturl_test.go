package secreturl_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/stretchr/testify/require"

	"waggle/internal/lib/secreturl"
)

// words are the parts of generated passwords. None occurs in any message by itself.
var words = []string{"Toast", "marmalade", "4711", "Quince9", "zqx"}

var delimiters = []string{
	"@", "@", "/", "/", "?", "#", "%", "%41", "%2F", ":", " ", "'", `"`, `\`, "&", "=", ",", "[", "]", ";", "://", "\n",
}

// passwordOf turns any bytes into words and delimiters.
func passwordOf(choices []byte) string {
	var password strings.Builder
	for _, choice := range choices {
		if choice%2 == 0 {
			password.WriteString(words[int(choice/2)%len(words)])
		} else {
			password.WriteString(delimiters[int(choice/2)%len(delimiters)])
		}
	}
	return password.String()
}

func requireNoWord(t *testing.T, input, output string) {
	t.Helper()
	for _, word := range words {
		require.NotContains(t, strings.ToLower(output), strings.ToLower(word), "input: %q", input)
	}
}

var errNoHost = errors.New("no such host")

// getError returns the error of net/http, with a dialer that only names its address.
func getError(address string) error {
	transport := &http.Transport{DialContext: func(_ context.Context, _, address string) (net.Conn, error) {
		return nil, fmt.Errorf("lookup %s: %w", address, errNoHost)
	}}
	_, err := (&http.Client{Transport: transport}).Get(address)
	return err
}

func checkHTTP(t *testing.T, password string) {
	inputs := []string{
		"https://app:" + password + "@db.test:8443/keys",
		"http://" + strings.ReplaceAll(password, ":", "") + "@db.test", // a token; a colon would make it a user name
		"app:" + password + "@db.test",
		"https://db.test/keys?token=" + password,
	}
	for _, input := range inputs {
		requireNoWord(t, input, secreturl.Show(input)+" "+secreturl.Origin(input))

		parsed, err := secreturl.Parse(input)
		if err == nil && parsed.Host != "" {
			err = secreturl.NewMask(input).Error(getError(input))
		}
		requireNoWord(t, input, fmt.Sprint(err))
	}
}

func checkPostgres(t *testing.T, password string) {
	inputs := []string{
		"postgres://app:" + password + "@db.test:5432/shop?sslmode=disable",
		"postgresql://app:" + password + "@db.test",
		"app:" + password + "@db.test/shop?sslmode=disable",
		"jdbc:postgresql://db.test/shop?password=" + password,
		"postgres://db.test/shop?sslmode=disable&password=" + password,
		"postgres://db.test?password=" + password,
		"host=db.test password=" + password + " dbname=shop",
		"host=db.test password='" + password + "' dbname=shop",
		"host=db.test user= password=" + password,
	}
	for _, input := range inputs {
		mask, err := secreturl.CheckPostgres(input)
		if err != nil {
			requireNoWord(t, input, err.Error())
			continue
		}

		config, err := pgconn.ParseConfig(input)
		if err != nil {
			continue // its text is replaced
		}

		// Whatever the driver or the server could quote.
		said := fmt.Sprintln(config.User, config.Host, config.Port, config.Database, config.RuntimeParams)
		for _, fallback := range config.Fallbacks {
			said += fmt.Sprintln(fallback.Host, fallback.Port)
		}
		requireNoWord(t, input, mask.Text(said))
	}
}

// checkEscaped checks that following the advice of the errors works.
func checkEscaped(t *testing.T, password string) {
	credentials := url.UserPassword("app", password).String()
	_, err := secreturl.Parse("https://" + credentials + "@db.test")
	require.NoError(t, err)

	quoted := strings.NewReplacer(`\`, `\\`, `'`, `\'`).Replace(password)
	for _, input := range []string{"postgres://" + credentials + "@db.test/shop", "password='" + quoted + "' user=a"} {
		mask, err := secreturl.CheckPostgres(input)
		require.NoError(t, err, input)
		require.True(t, mask.IsZero(), input)
	}
}

// checkAccepted checks that a password which reaches the driver intact is not refused, escaped or not.
func checkAccepted(t *testing.T, password string) {
	for _, input := range []string{
		"postgres://app:" + password + "@db.test/shop",
		"postgres://db.test/shop?password=" + password,
		"host=db.test password=" + password + " dbname=shop",
	} {
		config, err := pgconn.ParseConfig(input)
		if err == nil && config.Password == password {
			_, err = secreturl.CheckPostgres(input)
			require.NoError(t, err, input)
		}
	}
}

func checkPassword(t *testing.T, choices []byte) {
	password := passwordOf(choices)
	checkHTTP(t, password)
	checkPostgres(t, password)
	checkEscaped(t, password)
	checkAccepted(t, password)
}

func TestNoPartOfAPasswordIsShown(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		choices := make([]byte, 1+random.IntN(7))
		for i := range choices {
			choices[i] = byte(random.Uint32())
		}
		checkPassword(t, choices)
	}
}

func FuzzNoPartOfAPasswordIsShown(f *testing.F) {
	f.Add([]byte{0, 1, 2})
	f.Add([]byte{4, 5, 2})
	f.Add([]byte{0, 1, 6, 5, 2})
	f.Fuzz(func(t *testing.T, choices []byte) {
		checkPassword(t, choices[:min(len(choices), 32)])

		// Nothing panics, whatever the text.
		text := string(choices)
		secreturl.NewMask(text).Text(secreturl.Origin(text))
		_, _ = secreturl.CheckPostgres(text)
		_, _ = secreturl.CheckPostgres("postgres://" + text)
	})
}

func TestUnusualConnectionStringsStayValid(t *testing.T) {
	t.Parallel()
	for input, ambiguous := range map[string]bool{
		"":                                                     false,
		"postgres://":                                          false,
		"postgres://app:a?b#c:d&e=f@db/shop":                   false,
		"postgres://app:password=x@db/shop":                    false,
		"postgres://me%40corp:x@[::1]:1,b/":                    false,
		"postgres://db:5432/shop?user=me@corp":                 false,
		"postgres://db/shop?password=a@b/c&":                   false,
		"postgres:///shop?host=/run/a@b":                       false,
		"postgres://%2Frun%2Fpostgresql/shop":                  false,
		"postgres://db/shop?options=-c%20app.password%3Dx":     false,
		"user=me@corp password=it's dbname = 'a b' host=db ":   false,
		`password=a\ b host=/run/a@b port=1 application_name=`: false,
		"postgres://db:5432/shop@eu":                           true,
		"postgres://app:x@db/shop?app.id=a@b":                  true,
		"host=db,/run/a@b user=spiffe://corp/app":              false,
		"postgres://db/a@b/c":                                  true,
		"postgres://app:a?password=b@db":                       true,
		"application_name='a pwd=/'":                           true,
		"password=x work_mem=1MB":                              true,
	} {
		_, err := pgconn.ParseConfig(input)
		require.NoError(t, err, input)

		mask, err := secreturl.CheckPostgres(input)
		require.NoError(t, err, input)
		require.Equal(t, ambiguous, !mask.IsZero(), input)
	}
}

func TestUnusualURLsStayValid(t *testing.T) {
	t.Parallel()
	for input, shown := range map[string]string{
		"https://app:a@b@host/x":       "https://app:xxxxx@host/x",
		"https://token@[::1]:1":        "https://xxxxx@[::1]:1",
		"https://host:/a@b":            "https://xxxxx",
		"https://host#a@b":             "https://xxxxx",
		"https://host/x?sig=1":         "https://host/x?xxxxx",
		"https://host:8443/hook/a@b/c": "https://xxxxx",
	} {
		_, err := secreturl.Parse(input)
		require.NoError(t, err, input)
		require.Equal(t, shown, secreturl.Show(input))
	}
	require.True(t, secreturl.NewMask("nats://a:b@c:1, nats://a:b@d:1", "https://a:b@c@d/e").IsZero())
}

func TestAMaskedErrorKeepsItsCauseAndNamesTheRemedy(t *testing.T) {
	t.Parallel()
	const input = "https://app:Toast@marmalade/zqx@db.test"
	err := secreturl.NewMask(input).Error(getError(input))

	require.ErrorIs(t, err, errNoHost)
	require.ErrorContains(t, err, "lookup xxxxx:443: no such host")
	require.ErrorContains(t, err, "@ as %40")
}
