package spool

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"waggle/broker"
	"waggle/broker/seal"
	"waggle/broker/segment"
)

var (
	update     = flag.Bool("update", false, "write the sample file of a new format version")
	testHeader = fileHeader{cluster: uuid.UUID{1}, id: uuid.UUID{2}}
)

func testKeys(t testing.TB) *seal.Keyring {
	key, err := seal.ParseKey(strings.Repeat("0123456789abcdef", 4))
	require.NoError(t, err)
	keys, err := seal.NewKeyring([]seal.Key{key}, testHeader.cluster)
	require.NoError(t, err)
	return keys
}

// sampleFile returns a file of four frames, of which two are encrypted, their messages and their end offsets.
func sampleFile(t testing.TB, seed uint64) (data []byte, requests [][]broker.Accepted, ends []int) {
	random, number := rand.New(rand.NewPCG(seed, 0)), 0
	text := func() string { return strings.Repeat("é\x00"+frameMagic, random.IntN(4)) }
	data = testHeader.encode()
	for k := range 4 {
		messages, subject := make([]broker.Accepted, 1+random.IntN(3)), text()
		for i := range messages {
			messages[i] = broker.Accepted{Tenant: uuid.UUID{byte(k)}, ID: uuid.UUID{9, byte(number + i)}, ProducerSub: subject, PushItem: broker.PushItem{
				Queue: text(), Partition: text(), TransactionID: text(), HasTransactionID: random.IntN(2) == 0, Payload: []byte("1" + text()),
			}}
			if random.IntN(2) == 0 {
				messages[i].Metadata, messages[i].ByKey = segment.Metadata(nil).WithKey([]byte(text())), true
			}
		}
		var cipher *seal.Cipher
		if k%2 == 1 {
			cipher = testKeys(t).Spool(testHeader.cluster)
			for i := range messages {
				messages[i].Decrypted = true
			}
		}
		encoded, err := encodeFrame(messages, cipher)
		require.NoError(t, err)
		finishFrame(encoded, testHeader.id, number, len(messages))
		data, number = append(data, encoded...), number+len(messages)
		requests, ends = append(requests, messages), append(ends, len(data))
	}
	return data, requests, ends
}

func readRequests(t testing.TB, data []byte) (requests [][]broker.Accepted, damaged bool) {
	requests = [][]broker.Accepted{}
	frames := newFrameReader(bytes.NewReader(data), testHeader.id, fileHeaderSize, int64(len(data)))
	for {
		next, err := frames.next()
		if err != nil {
			return requests, frames.damaged || err != io.EOF
		}
		if messages, err := decodeFrame(nil, next, testKeys(t).Spool(testHeader.cluster)); err == nil {
			requests = append(requests, messages)
		}
	}
}

func TestFramesRoundTrip(t *testing.T) {
	for seed := range uint64(200) {
		data, want, _ := sampleFile(t, seed)
		got, damaged := readRequests(t, append(data, make([]byte, seed)...))
		require.False(t, damaged, "trailing zeros are a torn tail")
		require.Equal(t, want, got)
	}
}

func TestFormatVersion1StaysReadable(t *testing.T) {
	data, want, _ := sampleFile(t, 1)
	if *update {
		require.NoError(t, os.WriteFile(fmt.Sprintf("testdata/v%d.spool", formatVersion), data, 0o600))
	}
	data, err := os.ReadFile("testdata/v1.spool")
	require.NoError(t, err)
	header, err := readFileHeader(bytes.NewReader(data))
	require.NoError(t, err)
	require.Equal(t, testHeader, header)
	got, _ := readRequests(t, data)
	require.Equal(t, want, got)

	data[11] = formatVersion + 1
	_, err = readFileHeader(bytes.NewReader(data))
	require.ErrorContains(t, err, "newer release")
}

func TestACutIsATornTailAndAFlippedBitCostsOneFrame(t *testing.T) {
	data, want, ends := sampleFile(t, 2)
	for at := fileHeaderSize; at < len(data); at++ {
		hit, _ := slices.BinarySearch(ends, at+1)
		got, damaged := readRequests(t, data[:at])
		require.False(t, damaged, at)
		require.Equal(t, want[:hit], got)

		data[at] ^= 4
		got, damaged = readRequests(t, data)
		require.True(t, damaged, at)
		require.Equal(t, slices.Concat(want[:hit], want[hit+1:]), got)
		data[at] ^= 4
	}
}

func TestCheckpointIsASet(t *testing.T) {
	var c checkpoint
	order := rand.New(rand.NewPCG(3, 0)).Perm(120)
	for i, number := range order {
		next, err := parseCheckpoint(c.with([]int{number, order[0]}).String())
		require.NoError(t, err)
		require.False(t, c.has(number))
		require.Equal(t, i+1, next.count())
		for k, other := range order {
			require.Equal(t, k <= i, next.has(other))
		}
		c = next
	}
	require.Equal(t, "15:", c.String())
}

func FuzzFile(f *testing.F) {
	data, requests, ends := sampleFile(f, 4)
	f.Add(data, uint8(0))
	f.Add(data[fileHeaderSize+frameHeaderSize:ends[0]], uint8(len(requests[0])))
	f.Fuzz(func(t *testing.T, data []byte, count uint8) {
		readRequests(t, append(testHeader.encode(), data...))
		_, _ = parseCheckpoint(string(data))
		messages, err := decodeFrame(nil, frame{count: int(count), body: data}, testKeys(t).Spool(testHeader.cluster))
		if err != nil || count == 0 {
			return
		}
		encoded, err := encodeFrame(messages, nil)
		require.NoError(t, err)
		again, err := decodeFrame(nil, frame{count: int(count), body: encoded[frameHeaderSize:]}, nil)
		require.NoError(t, err)
		for i := range messages {
			messages[i].Decrypted = false // the second frame is not encrypted
		}
		require.Equal(t, messages, again)
	})
}
