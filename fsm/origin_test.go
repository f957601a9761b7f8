package fsm

import "testing"

func TestEncodingsOfOrigins(t *testing.T) {
	from := Origin{Source: 7, Version: 1 << 63}
	txn := EncodeTxn(&Txn{Now: 1, Ops: []Op{{Type: OpPutTombstone, Path: "/buckets/b", Origin: from}, {Type: OpDropTombstone, Path: "/buckets/b"}}})
	row := encodeObject(&Object{Revision: 3, Deleted: true, Origin: from})
	goldenFile(t, "origin_txn.hex", txn)
	goldenFile(t, "origin_object.hex", row)
	if back, err := DecodeTxn(txn); err != nil || back.Ops[0].Origin != from {
		t.Error(back, err)
	}
	var o Object
	if err := decodeObject(row, &o); err != nil || o.Origin != from {
		t.Error(o, err)
	}
}
