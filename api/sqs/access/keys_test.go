package access

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding/unicode"

	"waggle/api/auth"
	"waggle/broker"
	"waggle/internal/lib/textfile"
)

func edited(old, changed string) string { return strings.Replace(billingFile, old, changed, 1) }

func TestKeysFileAsEditorsSaveIt(t *testing.T) {
	t.Parallel()
	windows := strings.ReplaceAll(billingFile, "\n", "\r\n")
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(windows)
	require.NoError(t, err)
	files := []string{
		billingFile,
		textfile.BOM + windows,
		utf16,
		"---\n# comment\n" + billingFile + "---\n",
		strings.ReplaceAll(billingFile, "\n", "  \n\n"),
		edited(keySecret, `"`+keySecret+`" # rotated`),
		fmt.Sprintf(`{"keys":{"billing":{"secret":%q,"subject":"billing-service","role":"read-write","tenant":%q}}}`,
			keySecret, ownTenant),
	}
	want := key{secret: keySecret, subject: billing.Subject, role: billing.Roles, tenant: billing.Tenant}

	path := filepath.Join(t.TempDir(), "keys")
	for _, text := range files {
		writeFile(t, path, text)
		keys, err := readState(path).keys()
		require.NoError(t, err, text)
		require.Equal(t, keySet{"billing": want}, keys)
	}
}

func TestKeysFileDefaultsAndAliases(t *testing.T) {
	t.Parallel()
	keys, err := parseKeys("keys:\n  007: {secret: 00000000000000001e3, subject: &s no, role: admin}\n" +
		"  b: {secret: 0x00000000000000ff, subject: *s, role: read-only}\n")
	require.NoError(t, err)
	require.Equal(t, keySet{
		"007": {secret: "00000000000000001e3", subject: "no", role: auth.RoleAdmin, tenant: broker.DefaultTenant},
		"b":   {secret: "0x00000000000000ff", subject: "no", role: auth.RoleReadOnly, tenant: broker.DefaultTenant},
	}, keys)

	for _, text := range []string{"", "# none\n", "keys:\n", "keys: {}"} {
		keys, err := parseKeys(text)
		require.NoError(t, err)
		require.Empty(t, keys)
	}
}

func TestMistakesInTheKeysFileAreNamed(t *testing.T) {
	t.Parallel()
	const word = "wJalrXUtnFEMIK7MDENG"
	cases := []struct{ text, want string }{
		{keySecret, "line 1: the file must have only `keys:`"},
		{edited("keys:", word+":"), "line 1: the file must have only `keys:`"},
		{"keys:\n  - id: billing\n", "line 2: `keys` must map"},
		{"keys:\n  billing: " + keySecret, "line 2: an access key ID needs `secret: VALUE`"},
		{edited("billing:", keySecret+":"), "line 2: an access key ID has 1 to 128"},
		{edited("billing:", strings.Repeat("k", 129)+":"), "line 2: an access key ID has 1 to 128"},
		{billingFile + "  billing: {}\n", "line 7: this name is already in line 2"},
		{billingFile + "    role: admin\n", "line 7: this name is already in line 5"},
		{billingFile + "---\n" + billingFile, "line 7: a second YAML document"},
		{edited("secret", "# secret"), "line 2: this key has no secret"},
		{edited("subject", "# subject"), "line 2: this key has no subject"},
		{edited("role", "# role"), "line 2: this key has no role"},
		{edited(keySecret, word[:15]), "line 3: a secret has 16 to 256"},
		{edited(keySecret, strings.Repeat(word, 13)), "line 3: a secret has 16 to 256"},
		{edited(keySecret, "“"+keySecret+"”"), "line 3: a secret has"},
		{edited(keySecret, "&"+word), "line 3: a secret has"},
		{edited(keySecret, "["+keySecret+"]"), "line 3: a secret has"},
		{edited(keySecret, "*"+word), "line 3: invalid YAML"},
		{edited(keySecret, "@"+keySecret), "line 3: invalid YAML"},
		{edited(keySecret, "${BILLING_SQS_SECRET}"), "line 3: ${VARIABLE} and file:PATH are not expanded"},
		{edited(keySecret, "file:/run/secrets/billing"), "line 3: ${VARIABLE} and file:PATH are not expanded"},
		{edited("billing-service", `"a\nb"`), "line 4: a subject has"},
		{edited("billing-service", strings.Repeat("s", 257)), "line 4: a subject has"},
		{edited("billing-service", "caf\xe9"), "line 4: a control character or invalid UTF-8"},
		{edited("read-write", keySecret), "line 5: the role must be one of"},
		{edited(ownTenant, keySecret), "line 6: the tenant must be a UUID"},
		{edited(ownTenant, ""), "line 6: the tenant must be a UUID"},
		{edited("role: ", "role:\u00a0"), "line 5: a no-break space"},
		{edited("role: read-write", "grants: []"), "line 2: this key has no role"},
		{edited("role: read-write", "grants: produce:a"), "line 5: `grants` must be a list"},
		{edited("role: read-write", "grants: [produce: a]"), "line 5: a grant is"},
		{edited("role: read-write", "grants: ['produce:${Q}']"), "line 5: ${VARIABLE} is not expanded"},
		{edited("role: read-write", "grants:\n    - produce:a\n    - "+keySecret), "line 7: a grant is"},
		{edited("role: read-write", "grants: ["+strings.Repeat("kv:a,", 257)+"]"), "line 5: a key has at most 256"},
		{edited("tenant", "tennant"), "line 6: unknown setting"},
		{edited("    tenant", "  tenant"), "line 6: an access key ID needs"},
		{"keys: {a: {secret:" + keySecret + ", role: admin}}", "line 1: unknown setting"},
		{billingFile + strings.Repeat("#", 1<<20), "larger than 1 MiB"},
	}

	path := filepath.Join(t.TempDir(), "keys")
	for _, c := range cases {
		writeFile(t, path, c.text)
		err := CheckFile(path)
		require.ErrorContains(t, err, c.want)
		require.NotContains(t, err.Error(), word[:8])

		_, err = New(Config{KeysFile: path})
		require.ErrorContains(t, err, c.want)
	}

	require.ErrorContains(t, CheckFile(path+".absent"), "keys.absent")
	require.ErrorContains(t, CheckFile(filepath.Dir(path)), "not a regular file")
}

// Any valid keys survive being written as YAML, and no damage to the file makes an error show a secret.
func TestKeysFileProperty(t *testing.T) {
	t.Parallel()
	const punctuation = "!\"#%&'()*+,-./:;<=>?@[\\]^_`{|}~"
	random := rand.New(rand.NewPCG(36, 2))
	names := []string{"read-only", "write-only", "read-write", "admin"}

	for range 500 {
		want := keySet{}
		written := map[string]map[string]string{}
		for range 1 + random.IntN(3) {
			id, role := randomText(random, "aZ09._-", 1+random.IntN(5)), names[random.IntN(len(names))]
			k := key{
				secret:  randomText(random, punctuation, random.IntN(3)) + "QQQQQQQQQQQQQQQQ",
				subject: randomText(random, punctuation+" aé1", 1+random.IntN(9)),
				role:    roles[role],
				tenant:  uuid.UUID{byte(random.Uint32())},
			}
			want[id] = k
			written[id] = map[string]string{
				"secret": k.secret, "subject": k.subject, "role": role, "tenant": k.tenant.String(),
			}
		}
		encoded, err := yaml.Marshal(map[string]any{"keys": written})
		require.NoError(t, err)
		text := string(encoded)

		keys, err := parseKeys(text)
		require.NoError(t, err, text)
		require.Equal(t, want, keys)

		at := random.IntN(len(text))
		checkParsed(t, text[:at]+randomText(random, punctuation+" \n\t", random.IntN(3))+text[at+1:])
	}
}

// checkParsed requires complete keys, or a short error with a line and without the QQQ that marks secrets.
func checkParsed(t *testing.T, text string) {
	keys, err := parseKeys(text)
	if err != nil {
		require.Regexp(t, `^line [1-9]\d*: [ -~]{1,200}$`, err.Error())
		require.NotContains(t, err.Error(), "QQQ")
		return
	}

	for id, k := range keys {
		require.Regexp(t, validKeyID, id)
		require.GreaterOrEqual(t, len(k.secret), minSecretBytes)
		require.NotEmpty(t, k.subject)
		require.True(t, k.role != 0 || !k.grants.Empty())
	}
}

func FuzzKeysFile(f *testing.F) {
	f.Add(edited(keySecret, "QQQQQQQQQQQQQQQQ"))
	f.Add("keys: &a {k: *a, l: {secret: *QQQ}}")
	f.Add("keys: &a {secret: *a}\n---\n- !!binary QQQ")
	f.Fuzz(checkParsed)
}
