#include "textflag.h"

// FOLD makes block the sum of itself, moved by the factors, and of onto.
#define FOLD(factors, onto, block) \
	VPCLMULQDQ $0x11, factors, block, Z6; \
	VPCLMULQDQ $0x00, factors, block, block; \
	VPTERNLOGQ $0x96, onto, Z6, block

// func fold(remainder uint32, b []byte, byStride, byBlock factors) uint32
TEXT ·fold(SB), NOSPLIT, $64-68
	MOVQ b_base+8(FP), SI
	MOVQ b_len+16(FP), CX
	LEAQ byStride+32(FP), AX
	VBROADCASTI32X4 (AX), Z4
	LEAQ byBlock+48(FP), AX
	VBROADCASTI32X4 (AX), Z5

	MOVL      remainder+0(FP), AX
	VMOVD     AX, X0
	VPXORQ    (SI), Z0, Z0
	VMOVDQU64 64(SI), Z1
	VMOVDQU64 128(SI), Z2
	VMOVDQU64 192(SI), Z3

strides:
	ADDQ $256, SI
	SUBQ $256, CX
	CMPQ CX, $256
	JB   join
	FOLD(Z4, (SI), Z0)
	FOLD(Z4, 64(SI), Z1)
	FOLD(Z4, 128(SI), Z2)
	FOLD(Z4, 192(SI), Z3)
	JMP  strides

join:
	FOLD(Z5, Z1, Z0)
	FOLD(Z5, Z2, Z0)
	FOLD(Z5, Z3, Z0)

blocks:
	TESTQ CX, CX
	JZ    last
	FOLD(Z5, (SI), Z0)
	ADDQ  $64, SI
	SUBQ  $64, CX
	JMP   blocks

last:
	VMOVDQU64 Z0, (SP)
	VZEROUPPER
	XORL      AX, AX
	CRC32Q    (SP), AX
	CRC32Q    8(SP), AX
	CRC32Q    16(SP), AX
	CRC32Q    24(SP), AX
	CRC32Q    32(SP), AX
	CRC32Q    40(SP), AX
	CRC32Q    48(SP), AX
	CRC32Q    56(SP), AX
	MOVL      AX, ret+64(FP)
	RET
