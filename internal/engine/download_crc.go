package engine

import (
	"encoding/base64"
	"encoding/binary"
	"hash"
	"hash/crc32"
	"sync"
)

// crcPolynomials are the reversed polynomials of the checksums that are CRCs.
var crcPolynomials = map[string]uint64{"CRC32": crc32.IEEE, "CRC32C": crc32.Castagnoli, "CRC64NVME": 0x9a6c9329ac4bc9b5}

// A partsCRC computes the CRC of an object from those of its parts, which may come in any order. A
// CRC is linear: that of the whole is the sum of the parts' CRCs, each multiplied by x to the
// power of the number of bits that follow the part. The standard library can't combine CRCs.
type partsCRC struct {
	algorithm  string
	polynomial uint64
	width      int   // of the CRC, in bytes
	size       int64 // of the object

	mu  sync.Mutex
	sum uint64
}

// newPartsCRC returns nil if the algorithm is not a CRC.
func newPartsCRC(algorithm string, size int64) *partsCRC {
	polynomial, ok := crcPolynomials[algorithm]
	if !ok {
		return nil
	}
	c := &partsCRC{algorithm: algorithm, polynomial: polynomial, size: size}
	c.width = c.newHash().Size()
	return c
}

func (c *partsCRC) newHash() hash.Hash { return Checksum{Algorithm: c.algorithm}.NewHash() }

// add adds the hash of the part that ends before offset end. It may be called concurrently.
func (c *partsCRC) add(part hash.Hash, end int64) {
	crc := binary.BigEndian.Uint64(part.Sum(make([]byte, 8-c.width)))
	power := c.one() >> 8 // x to the power of 8, for one byte
	for n := c.size - end; n > 0; n, power = n>>1, c.multiply(power, power) {
		if n&1 != 0 {
			crc = c.multiply(crc, power)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sum ^= crc
}

// one is the polynomial 1. Lower bits stand for higher powers.
func (c *partsCRC) one() uint64 { return 1 << (8*c.width - 1) }

// multiply returns the product of a and b modulo the polynomial.
func (c *partsCRC) multiply(a, b uint64) (product uint64) {
	for bit := c.one(); bit != 0; bit >>= 1 {
		if a&bit != 0 {
			product ^= b
		}
		b = b>>1 ^ (b&1)*c.polynomial
	}
	return product
}

// checksum returns the CRC of the object, once all parts were added.
func (c *partsCRC) checksum() Checksum {
	sum := binary.BigEndian.AppendUint64(nil, c.sum)[8-c.width:]
	return Checksum{Algorithm: c.algorithm, Value: base64.StdEncoding.EncodeToString(sum)}
}
