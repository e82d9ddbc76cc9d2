"""Reads what s3fence wrote, without any of its code: it relies only on docs/internals/protocol.md.

    readfence.py BUCKET KEY             checks the fence record of an object
    readfence.py --vectors FILE         checks itself against docs/vectors.json
"""
import json, re, sys

def checked(text):
    crc = 0xFFFFFFFF  # CRC-32C
    for byte in text[:-8].encode():
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    if f"{crc ^ 0xFFFFFFFF:08x}" != text[-8:]:
        raise ValueError(f"the check {text[-8:]} does not match: truncated or edited")

RECORD = re.compile(r"r1:([0-9a-f]{16}):([A-Za-z0-9._/-]{1,128}):([0-9]{20}):([0-9]{10}):([0-9a-f]{32}):([ld]):[0-9a-f]{8}")

def record(text):
    m = RECORD.fullmatch(text)
    if not m or int(m[3]) == 0 or int(m[4]) == 0:
        raise ValueError("this is not a fence record")
    checked(text)
    return dict(issuer=m[1], scope=m[2], token=int(m[3]), sequence=int(m[4]), write_id=m[5],
                state={"l": "live", "d": "deleted"}[m[6]])

def read(parse, *args):
    try:
        return parse(*args)
    except ValueError:
        return None

def main(argv):
    if argv[0] == "--vectors":
        vectors = json.load(open(argv[1]))
        for v in vectors["records"]:
            text = v.pop("fence_token")
            assert read(record, text) == (None if "refused_because" in v else v), text
            assert not read(record, text.replace("nightly", "Nightly")), "an edit went unnoticed"
        return print("ok", len(vectors["records"]), "records")
    import boto3
    got = boto3.client("s3").head_object(Bucket=argv[0], Key=argv[1])
    rec = record(got["Metadata"].get("fence-token") or sys.exit("the object is not fenced"))
    print(json.dumps(rec))

if __name__ == "__main__":
    main(sys.argv[1:]) if len(sys.argv) == 3 else sys.exit(__doc__)
