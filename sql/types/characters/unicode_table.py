"""Properties of characters in the Unicode Character Database 14.0.0, in hexadecimal.

Written by tools/gen_unicode_table.py. The data is copyright Unicode, Inc., under the Unicode License.
"""

from typing import Final

CATEGORIES: Final = """
0:Cc 20:Zs 21:Po 24:Sc 25:Po 28:Ps 29:Pe 2a:Po 2b:Sm 2c:Po 2d:Pd 2e:Po 30:Nd 3a:Po 3c:Sm 3f:Po 41:Lu
5b:Ps 5c:Po 5d:Pe 5e:Sk 5f:Pc 60:Sk 61:Ll 7b:Ps 7c:Sm 7d:Pe 7e:Sm 7f:Cc a0:Zs a1:Po a2:Sc a6:So
a7:Po a8:Sk a9:So aa:Lo ab:Pi ac:Sm ad:Cf ae:So af:Sk b0:So b1:Sm b2:No b4:Sk b5:Ll b6:Po b8:Sk
b9:No ba:Lo bb:Pf bc:No bf:Po c0:Lu d7:Sm d8:Lu df:Ll f7:Sm f8:Ll 100:Lu 101:Ll 102:Lu 103:Ll 104:Lu
105:Ll 106:Lu 107:Ll 108:Lu 109:Ll 10a:Lu 10b:Ll 10c:Lu 10d:Ll 10e:Lu 10f:Ll 110:Lu 111:Ll 112:Lu
113:Ll 114:Lu 115:Ll 116:Lu 117:Ll 118:Lu 119:Ll 11a:Lu 11b:Ll 11c:Lu 11d:Ll 11e:Lu 11f:Ll 120:Lu
121:Ll 122:Lu 123:Ll 124:Lu 125:Ll 126:Lu 127:Ll 128:Lu 129:Ll 12a:Lu 12b:Ll 12c:Lu 12d:Ll 12e:Lu
12f:Ll 130:Lu 131:Ll 132:Lu 133:Ll 134:Lu 135:Ll 136:Lu 137:Ll 139:Lu 13a:Ll 13b:Lu 13c:Ll 13d:Lu
13e:Ll 13f:Lu 140:Ll 141:Lu 142:Ll 143:Lu 144:Ll 145:Lu 146:Ll 147:Lu 148:Ll 14a:Lu 14b:Ll 14c:Lu
14d:Ll 14e:Lu 14f:Ll 150:Lu 151:Ll 152:Lu 153:Ll 154:Lu 155:Ll 156:Lu 157:Ll 158:Lu 159:Ll 15a:Lu
15b:Ll 15c:Lu 15d:Ll 15e:Lu 15f:Ll 160:Lu 161:Ll 162:Lu 163:Ll 164:Lu 165:Ll 166:Lu 167:Ll 168:Lu
169:Ll 16a:Lu 16b:Ll 16c:Lu 16d:Ll 16e:Lu 16f:Ll 170:Lu 171:Ll 172:Lu 173:Ll 174:Lu 175:Ll 176:Lu
177:Ll 178:Lu 17a:Ll 17b:Lu 17c:Ll 17d:Lu 17e:Ll 181:Lu 183:Ll 184:Lu 185:Ll 186:Lu 188:Ll 189:Lu
18c:Ll 18e:Lu 192:Ll 193:Lu 195:Ll 196:Lu 199:Ll 19c:Lu 19e:Ll 19f:Lu 1a1:Ll 1a2:Lu 1a3:Ll 1a4:Lu
1a5:Ll 1a6:Lu 1a8:Ll 1a9:Lu 1aa:Ll 1ac:Lu 1ad:Ll 1ae:Lu 1b0:Ll 1b1:Lu 1b4:Ll 1b5:Lu 1b6:Ll 1b7:Lu
1b9:Ll 1bb:Lo 1bc:Lu 1bd:Ll 1c0:Lo 1c4:Lu 1c5:Lt 1c6:Ll 1c7:Lu 1c8:Lt 1c9:Ll 1ca:Lu 1cb:Lt 1cc:Ll
1cd:Lu 1ce:Ll 1cf:Lu 1d0:Ll 1d1:Lu 1d2:Ll 1d3:Lu 1d4:Ll 1d5:Lu 1d6:Ll 1d7:Lu 1d8:Ll 1d9:Lu 1da:Ll
1db:Lu 1dc:Ll 1de:Lu 1df:Ll 1e0:Lu 1e1:Ll 1e2:Lu 1e3:Ll 1e4:Lu 1e5:Ll 1e6:Lu 1e7:Ll 1e8:Lu 1e9:Ll
1ea:Lu 1eb:Ll 1ec:Lu 1ed:Ll 1ee:Lu 1ef:Ll 1f1:Lu 1f2:Lt 1f3:Ll 1f4:Lu 1f5:Ll 1f6:Lu 1f9:Ll 1fa:Lu
1fb:Ll 1fc:Lu 1fd:Ll 1fe:Lu 1ff:Ll 200:Lu 201:Ll 202:Lu 203:Ll 204:Lu 205:Ll 206:Lu 207:Ll 208:Lu
209:Ll 20a:Lu 20b:Ll 20c:Lu 20d:Ll 20e:Lu 20f:Ll 210:Lu 211:Ll 212:Lu 213:Ll 214:Lu 215:Ll 216:Lu
217:Ll 218:Lu 219:Ll 21a:Lu 21b:Ll 21c:Lu 21d:Ll 21e:Lu 21f:Ll 220:Lu 221:Ll 222:Lu 223:Ll 224:Lu
225:Ll 226:Lu 227:Ll 228:Lu 229:Ll 22a:Lu 22b:Ll 22c:Lu 22d:Ll 22e:Lu 22f:Ll 230:Lu 231:Ll 232:Lu
233:Ll 23a:Lu 23c:Ll 23d:Lu 23f:Ll 241:Lu 242:Ll 243:Lu 247:Ll 248:Lu 249:Ll 24a:Lu 24b:Ll 24c:Lu
24d:Ll 24e:Lu 24f:Ll 294:Lo 295:Ll 2b0:Lm 2c2:Sk 2c6:Lm 2d2:Sk 2e0:Lm 2e5:Sk 2ec:Lm 2ed:Sk 2ee:Lm
2ef:Sk 300:Mn 370:Lu 371:Ll 372:Lu 373:Ll 374:Lm 375:Sk 376:Lu 377:Ll 378:Cn 37a:Lm 37b:Ll 37e:Po
37f:Lu 380:Cn 384:Sk 386:Lu 387:Po 388:Lu 38b:Cn 38c:Lu 38d:Cn 38e:Lu 390:Ll 391:Lu 3a2:Cn 3a3:Lu
3ac:Ll 3cf:Lu 3d0:Ll 3d2:Lu 3d5:Ll 3d8:Lu 3d9:Ll 3da:Lu 3db:Ll 3dc:Lu 3dd:Ll 3de:Lu 3df:Ll 3e0:Lu
3e1:Ll 3e2:Lu 3e3:Ll 3e4:Lu 3e5:Ll 3e6:Lu 3e7:Ll 3e8:Lu 3e9:Ll 3ea:Lu 3eb:Ll 3ec:Lu 3ed:Ll 3ee:Lu
3ef:Ll 3f4:Lu 3f5:Ll 3f6:Sm 3f7:Lu 3f8:Ll 3f9:Lu 3fb:Ll 3fd:Lu 430:Ll 460:Lu 461:Ll 462:Lu 463:Ll
464:Lu 465:Ll 466:Lu 467:Ll 468:Lu 469:Ll 46a:Lu 46b:Ll 46c:Lu 46d:Ll 46e:Lu 46f:Ll 470:Lu 471:Ll
472:Lu 473:Ll 474:Lu 475:Ll 476:Lu 477:Ll 478:Lu 479:Ll 47a:Lu 47b:Ll 47c:Lu 47d:Ll 47e:Lu 47f:Ll
480:Lu 481:Ll 482:So 483:Mn 488:Me 48a:Lu 48b:Ll 48c:Lu 48d:Ll 48e:Lu 48f:Ll 490:Lu 491:Ll 492:Lu
493:Ll 494:Lu 495:Ll 496:Lu 497:Ll 498:Lu 499:Ll 49a:Lu 49b:Ll 49c:Lu 49d:Ll 49e:Lu 49f:Ll 4a0:Lu
4a1:Ll 4a2:Lu 4a3:Ll 4a4:Lu 4a5:Ll 4a6:Lu 4a7:Ll 4a8:Lu 4a9:Ll 4aa:Lu 4ab:Ll 4ac:Lu 4ad:Ll 4ae:Lu
4af:Ll 4b0:Lu 4b1:Ll 4b2:Lu 4b3:Ll 4b4:Lu 4b5:Ll 4b6:Lu 4b7:Ll 4b8:Lu 4b9:Ll 4ba:Lu 4bb:Ll 4bc:Lu
4bd:Ll 4be:Lu 4bf:Ll 4c0:Lu 4c2:Ll 4c3:Lu 4c4:Ll 4c5:Lu 4c6:Ll 4c7:Lu 4c8:Ll 4c9:Lu 4ca:Ll 4cb:Lu
4cc:Ll 4cd:Lu 4ce:Ll 4d0:Lu 4d1:Ll 4d2:Lu 4d3:Ll 4d4:Lu 4d5:Ll 4d6:Lu 4d7:Ll 4d8:Lu 4d9:Ll 4da:Lu
4db:Ll 4dc:Lu 4dd:Ll 4de:Lu 4df:Ll 4e0:Lu 4e1:Ll 4e2:Lu 4e3:Ll 4e4:Lu 4e5:Ll 4e6:Lu 4e7:Ll 4e8:Lu
4e9:Ll 4ea:Lu 4eb:Ll 4ec:Lu 4ed:Ll 4ee:Lu 4ef:Ll 4f0:Lu 4f1:Ll 4f2:Lu 4f3:Ll 4f4:Lu 4f5:Ll 4f6:Lu
4f7:Ll 4f8:Lu 4f9:Ll 4fa:Lu 4fb:Ll 4fc:Lu 4fd:Ll 4fe:Lu 4ff:Ll 500:Lu 501:Ll 502:Lu 503:Ll 504:Lu
505:Ll 506:Lu 507:Ll 508:Lu 509:Ll 50a:Lu 50b:Ll 50c:Lu 50d:Ll 50e:Lu 50f:Ll 510:Lu 511:Ll 512:Lu
513:Ll 514:Lu 515:Ll 516:Lu 517:Ll 518:Lu 519:Ll 51a:Lu 51b:Ll 51c:Lu 51d:Ll 51e:Lu 51f:Ll 520:Lu
521:Ll 522:Lu 523:Ll 524:Lu 525:Ll 526:Lu 527:Ll 528:Lu 529:Ll 52a:Lu 52b:Ll 52c:Lu 52d:Ll 52e:Lu
52f:Ll 530:Cn 531:Lu 557:Cn 559:Lm 55a:Po 560:Ll 589:Po 58a:Pd 58b:Cn 58d:So 58f:Sc 590:Cn 591:Mn
5be:Pd 5bf:Mn 5c0:Po 5c1:Mn 5c3:Po 5c4:Mn 5c6:Po 5c7:Mn 5c8:Cn 5d0:Lo 5eb:Cn 5ef:Lo 5f3:Po 5f5:Cn
600:Cf 606:Sm 609:Po 60b:Sc 60c:Po 60e:So 610:Mn 61b:Po 61c:Cf 61d:Po 620:Lo 640:Lm 641:Lo 64b:Mn
660:Nd 66a:Po 66e:Lo 670:Mn 671:Lo 6d4:Po 6d5:Lo 6d6:Mn 6dd:Cf 6de:So 6df:Mn 6e5:Lm 6e7:Mn 6e9:So
6ea:Mn 6ee:Lo 6f0:Nd 6fa:Lo 6fd:So 6ff:Lo 700:Po 70e:Cn 70f:Cf 710:Lo 711:Mn 712:Lo 730:Mn 74b:Cn
74d:Lo 7a6:Mn 7b1:Lo 7b2:Cn 7c0:Nd 7ca:Lo 7eb:Mn 7f4:Lm 7f6:So 7f7:Po 7fa:Lm 7fb:Cn 7fd:Mn 7fe:Sc
800:Lo 816:Mn 81a:Lm 81b:Mn 824:Lm 825:Mn 828:Lm 829:Mn 82e:Cn 830:Po 83f:Cn 840:Lo 859:Mn 85c:Cn
85e:Po 85f:Cn 860:Lo 86b:Cn 870:Lo 888:Sk 889:Lo 88f:Cn 890:Cf 892:Cn 898:Mn 8a0:Lo 8c9:Lm 8ca:Mn
8e2:Cf 8e3:Mn 903:Mc 904:Lo 93a:Mn 93b:Mc 93c:Mn 93d:Lo 93e:Mc 941:Mn 949:Mc 94d:Mn 94e:Mc 950:Lo
951:Mn 958:Lo 962:Mn 964:Po 966:Nd 970:Po 971:Lm 972:Lo 981:Mn 982:Mc 984:Cn 985:Lo 98d:Cn 98f:Lo
991:Cn 993:Lo 9a9:Cn 9aa:Lo 9b1:Cn 9b2:Lo 9b3:Cn 9b6:Lo 9ba:Cn 9bc:Mn 9bd:Lo 9be:Mc 9c1:Mn 9c5:Cn
9c7:Mc 9c9:Cn 9cb:Mc 9cd:Mn 9ce:Lo 9cf:Cn 9d7:Mc 9d8:Cn 9dc:Lo 9de:Cn 9df:Lo 9e2:Mn 9e4:Cn 9e6:Nd
9f0:Lo 9f2:Sc 9f4:No 9fa:So 9fb:Sc 9fc:Lo 9fd:Po 9fe:Mn 9ff:Cn a01:Mn a03:Mc a04:Cn a05:Lo a0b:Cn
a0f:Lo a11:Cn a13:Lo a29:Cn a2a:Lo a31:Cn a32:Lo a34:Cn a35:Lo a37:Cn a38:Lo a3a:Cn a3c:Mn a3d:Cn
a3e:Mc a41:Mn a43:Cn a47:Mn a49:Cn a4b:Mn a4e:Cn a51:Mn a52:Cn a59:Lo a5d:Cn a5e:Lo a5f:Cn a66:Nd
a70:Mn a72:Lo a75:Mn a76:Po a77:Cn a81:Mn a83:Mc a84:Cn a85:Lo a8e:Cn a8f:Lo a92:Cn a93:Lo aa9:Cn
aaa:Lo ab1:Cn ab2:Lo ab4:Cn ab5:Lo aba:Cn abc:Mn abd:Lo abe:Mc ac1:Mn ac6:Cn ac7:Mn ac9:Mc aca:Cn
acb:Mc acd:Mn ace:Cn ad0:Lo ad1:Cn ae0:Lo ae2:Mn ae4:Cn ae6:Nd af0:Po af1:Sc af2:Cn af9:Lo afa:Mn
b00:Cn b01:Mn b02:Mc b04:Cn b05:Lo b0d:Cn b0f:Lo b11:Cn b13:Lo b29:Cn b2a:Lo b31:Cn b32:Lo b34:Cn
b35:Lo b3a:Cn b3c:Mn b3d:Lo b3e:Mc b3f:Mn b40:Mc b41:Mn b45:Cn b47:Mc b49:Cn b4b:Mc b4d:Mn b4e:Cn
b55:Mn b57:Mc b58:Cn b5c:Lo b5e:Cn b5f:Lo b62:Mn b64:Cn b66:Nd b70:So b71:Lo b72:No b78:Cn b82:Mn
b83:Lo b84:Cn b85:Lo b8b:Cn b8e:Lo b91:Cn b92:Lo b96:Cn b99:Lo b9b:Cn b9c:Lo b9d:Cn b9e:Lo ba0:Cn
ba3:Lo ba5:Cn ba8:Lo bab:Cn bae:Lo bba:Cn bbe:Mc bc0:Mn bc1:Mc bc3:Cn bc6:Mc bc9:Cn bca:Mc bcd:Mn
bce:Cn bd0:Lo bd1:Cn bd7:Mc bd8:Cn be6:Nd bf0:No bf3:So bf9:Sc bfa:So bfb:Cn c00:Mn c01:Mc c04:Mn
c05:Lo c0d:Cn c0e:Lo c11:Cn c12:Lo c29:Cn c2a:Lo c3a:Cn c3c:Mn c3d:Lo c3e:Mn c41:Mc c45:Cn c46:Mn
c49:Cn c4a:Mn c4e:Cn c55:Mn c57:Cn c58:Lo c5b:Cn c5d:Lo c5e:Cn c60:Lo c62:Mn c64:Cn c66:Nd c70:Cn
c77:Po c78:No c7f:So c80:Lo c81:Mn c82:Mc c84:Po c85:Lo c8d:Cn c8e:Lo c91:Cn c92:Lo ca9:Cn caa:Lo
cb4:Cn cb5:Lo cba:Cn cbc:Mn cbd:Lo cbe:Mc cbf:Mn cc0:Mc cc5:Cn cc6:Mn cc7:Mc cc9:Cn cca:Mc ccc:Mn
cce:Cn cd5:Mc cd7:Cn cdd:Lo cdf:Cn ce0:Lo ce2:Mn ce4:Cn ce6:Nd cf0:Cn cf1:Lo cf3:Cn d00:Mn d02:Mc
d04:Lo d0d:Cn d0e:Lo d11:Cn d12:Lo d3b:Mn d3d:Lo d3e:Mc d41:Mn d45:Cn d46:Mc d49:Cn d4a:Mc d4d:Mn
d4e:Lo d4f:So d50:Cn d54:Lo d57:Mc d58:No d5f:Lo d62:Mn d64:Cn d66:Nd d70:No d79:So d7a:Lo d80:Cn
d81:Mn d82:Mc d84:Cn d85:Lo d97:Cn d9a:Lo db2:Cn db3:Lo dbc:Cn dbd:Lo dbe:Cn dc0:Lo dc7:Cn dca:Mn
dcb:Cn dcf:Mc dd2:Mn dd5:Cn dd6:Mn dd7:Cn dd8:Mc de0:Cn de6:Nd df0:Cn df2:Mc df4:Po df5:Cn e01:Lo
e31:Mn e32:Lo e34:Mn e3b:Cn e3f:Sc e40:Lo e46:Lm e47:Mn e4f:Po e50:Nd e5a:Po e5c:Cn e81:Lo e83:Cn
e84:Lo e85:Cn e86:Lo e8b:Cn e8c:Lo ea4:Cn ea5:Lo ea6:Cn ea7:Lo eb1:Mn eb2:Lo eb4:Mn ebd:Lo ebe:Cn
ec0:Lo ec5:Cn ec6:Lm ec7:Cn ec8:Mn ece:Cn ed0:Nd eda:Cn edc:Lo ee0:Cn f00:Lo f01:So f04:Po f13:So
f14:Po f15:So f18:Mn f1a:So f20:Nd f2a:No f34:So f35:Mn f36:So f37:Mn f38:So f39:Mn f3a:Ps f3b:Pe
f3c:Ps f3d:Pe f3e:Mc f40:Lo f48:Cn f49:Lo f6d:Cn f71:Mn f7f:Mc f80:Mn f85:Po f86:Mn f88:Lo f8d:Mn
f98:Cn f99:Mn fbd:Cn fbe:So fc6:Mn fc7:So fcd:Cn fce:So fd0:Po fd5:So fd9:Po fdb:Cn 1000:Lo 102b:Mc
102d:Mn 1031:Mc 1032:Mn 1038:Mc 1039:Mn 103b:Mc 103d:Mn 103f:Lo 1040:Nd 104a:Po 1050:Lo 1056:Mc
1058:Mn 105a:Lo 105e:Mn 1061:Lo 1062:Mc 1065:Lo 1067:Mc 106e:Lo 1071:Mn 1075:Lo 1082:Mn 1083:Mc
1085:Mn 1087:Mc 108d:Mn 108e:Lo 108f:Mc 1090:Nd 109a:Mc 109d:Mn 109e:So 10a0:Lu 10c6:Cn 10c7:Lu
10c8:Cn 10cd:Lu 10ce:Cn 10d0:Ll 10fb:Po 10fc:Lm 10fd:Ll 1100:Lo 1249:Cn 124a:Lo 124e:Cn 1250:Lo
1257:Cn 1258:Lo 1259:Cn 125a:Lo 125e:Cn 1260:Lo 1289:Cn 128a:Lo 128e:Cn 1290:Lo 12b1:Cn 12b2:Lo
12b6:Cn 12b8:Lo 12bf:Cn 12c0:Lo 12c1:Cn 12c2:Lo 12c6:Cn 12c8:Lo 12d7:Cn 12d8:Lo 1311:Cn 1312:Lo
1316:Cn 1318:Lo 135b:Cn 135d:Mn 1360:Po 1369:No 137d:Cn 1380:Lo 1390:So 139a:Cn 13a0:Lu 13f6:Cn
13f8:Ll 13fe:Cn 1400:Pd 1401:Lo 166d:So 166e:Po 166f:Lo 1680:Zs 1681:Lo 169b:Ps 169c:Pe 169d:Cn
16a0:Lo 16eb:Po 16ee:Nl 16f1:Lo 16f9:Cn 1700:Lo 1712:Mn 1715:Mc 1716:Cn 171f:Lo 1732:Mn 1734:Mc
1735:Po 1737:Cn 1740:Lo 1752:Mn 1754:Cn 1760:Lo 176d:Cn 176e:Lo 1771:Cn 1772:Mn 1774:Cn 1780:Lo
17b4:Mn 17b6:Mc 17b7:Mn 17be:Mc 17c6:Mn 17c7:Mc 17c9:Mn 17d4:Po 17d7:Lm 17d8:Po 17db:Sc 17dc:Lo
17dd:Mn 17de:Cn 17e0:Nd 17ea:Cn 17f0:No 17fa:Cn 1800:Po 1806:Pd 1807:Po 180b:Mn 180e:Cf 180f:Mn
1810:Nd 181a:Cn 1820:Lo 1843:Lm 1844:Lo 1879:Cn 1880:Lo 1885:Mn 1887:Lo 18a9:Mn 18aa:Lo 18ab:Cn
18b0:Lo 18f6:Cn 1900:Lo 191f:Cn 1920:Mn 1923:Mc 1927:Mn 1929:Mc 192c:Cn 1930:Mc 1932:Mn 1933:Mc
1939:Mn 193c:Cn 1940:So 1941:Cn 1944:Po 1946:Nd 1950:Lo 196e:Cn 1970:Lo 1975:Cn 1980:Lo 19ac:Cn
19b0:Lo 19ca:Cn 19d0:Nd 19da:No 19db:Cn 19de:So 1a00:Lo 1a17:Mn 1a19:Mc 1a1b:Mn 1a1c:Cn 1a1e:Po
1a20:Lo 1a55:Mc 1a56:Mn 1a57:Mc 1a58:Mn 1a5f:Cn 1a60:Mn 1a61:Mc 1a62:Mn 1a63:Mc 1a65:Mn 1a6d:Mc
1a73:Mn 1a7d:Cn 1a7f:Mn 1a80:Nd 1a8a:Cn 1a90:Nd 1a9a:Cn 1aa0:Po 1aa7:Lm 1aa8:Po 1aae:Cn 1ab0:Mn
1abe:Me 1abf:Mn 1acf:Cn 1b00:Mn 1b04:Mc 1b05:Lo 1b34:Mn 1b35:Mc 1b36:Mn 1b3b:Mc 1b3c:Mn 1b3d:Mc
1b42:Mn 1b43:Mc 1b45:Lo 1b4d:Cn 1b50:Nd 1b5a:Po 1b61:So 1b6b:Mn 1b74:So 1b7d:Po 1b7f:Cn 1b80:Mn
1b82:Mc 1b83:Lo 1ba1:Mc 1ba2:Mn 1ba6:Mc 1ba8:Mn 1baa:Mc 1bab:Mn 1bae:Lo 1bb0:Nd 1bba:Lo 1be6:Mn
1be7:Mc 1be8:Mn 1bea:Mc 1bed:Mn 1bee:Mc 1bef:Mn 1bf2:Mc 1bf4:Cn 1bfc:Po 1c00:Lo 1c24:Mc 1c2c:Mn
1c34:Mc 1c36:Mn 1c38:Cn 1c3b:Po 1c40:Nd 1c4a:Cn 1c4d:Lo 1c50:Nd 1c5a:Lo 1c78:Lm 1c7e:Po 1c80:Ll
1c89:Cn 1c90:Lu 1cbb:Cn 1cbd:Lu 1cc0:Po 1cc8:Cn 1cd0:Mn 1cd3:Po 1cd4:Mn 1ce1:Mc 1ce2:Mn 1ce9:Lo
1ced:Mn 1cee:Lo 1cf4:Mn 1cf5:Lo 1cf7:Mc 1cf8:Mn 1cfa:Lo 1cfb:Cn 1d00:Ll 1d2c:Lm 1d6b:Ll 1d78:Lm
1d79:Ll 1d9b:Lm 1dc0:Mn 1e00:Lu 1e01:Ll 1e02:Lu 1e03:Ll 1e04:Lu 1e05:Ll 1e06:Lu 1e07:Ll 1e08:Lu
1e09:Ll 1e0a:Lu 1e0b:Ll 1e0c:Lu 1e0d:Ll 1e0e:Lu 1e0f:Ll 1e10:Lu 1e11:Ll 1e12:Lu 1e13:Ll 1e14:Lu
1e15:Ll 1e16:Lu 1e17:Ll 1e18:Lu 1e19:Ll 1e1a:Lu 1e1b:Ll 1e1c:Lu 1e1d:Ll 1e1e:Lu 1e1f:Ll 1e20:Lu
1e21:Ll 1e22:Lu 1e23:Ll 1e24:Lu 1e25:Ll 1e26:Lu 1e27:Ll 1e28:Lu 1e29:Ll 1e2a:Lu 1e2b:Ll 1e2c:Lu
1e2d:Ll 1e2e:Lu 1e2f:Ll 1e30:Lu 1e31:Ll 1e32:Lu 1e33:Ll 1e34:Lu 1e35:Ll 1e36:Lu 1e37:Ll 1e38:Lu
1e39:Ll 1e3a:Lu 1e3b:Ll 1e3c:Lu 1e3d:Ll 1e3e:Lu 1e3f:Ll 1e40:Lu 1e41:Ll 1e42:Lu 1e43:Ll 1e44:Lu
1e45:Ll 1e46:Lu 1e47:Ll 1e48:Lu 1e49:Ll 1e4a:Lu 1e4b:Ll 1e4c:Lu 1e4d:Ll 1e4e:Lu 1e4f:Ll 1e50:Lu
1e51:Ll 1e52:Lu 1e53:Ll 1e54:Lu 1e55:Ll 1e56:Lu 1e57:Ll 1e58:Lu 1e59:Ll 1e5a:Lu 1e5b:Ll 1e5c:Lu
1e5d:Ll 1e5e:Lu 1e5f:Ll 1e60:Lu 1e61:Ll 1e62:Lu 1e63:Ll 1e64:Lu 1e65:Ll 1e66:Lu 1e67:Ll 1e68:Lu
1e69:Ll 1e6a:Lu 1e6b:Ll 1e6c:Lu 1e6d:Ll 1e6e:Lu 1e6f:Ll 1e70:Lu 1e71:Ll 1e72:Lu 1e73:Ll 1e74:Lu
1e75:Ll 1e76:Lu 1e77:Ll 1e78:Lu 1e79:Ll 1e7a:Lu 1e7b:Ll 1e7c:Lu 1e7d:Ll 1e7e:Lu 1e7f:Ll 1e80:Lu
1e81:Ll 1e82:Lu 1e83:Ll 1e84:Lu 1e85:Ll 1e86:Lu 1e87:Ll 1e88:Lu 1e89:Ll 1e8a:Lu 1e8b:Ll 1e8c:Lu
1e8d:Ll 1e8e:Lu 1e8f:Ll 1e90:Lu 1e91:Ll 1e92:Lu 1e93:Ll 1e94:Lu 1e95:Ll 1e9e:Lu 1e9f:Ll 1ea0:Lu
1ea1:Ll 1ea2:Lu 1ea3:Ll 1ea4:Lu 1ea5:Ll 1ea6:Lu 1ea7:Ll 1ea8:Lu 1ea9:Ll 1eaa:Lu 1eab:Ll 1eac:Lu
1ead:Ll 1eae:Lu 1eaf:Ll 1eb0:Lu 1eb1:Ll 1eb2:Lu 1eb3:Ll 1eb4:Lu 1eb5:Ll 1eb6:Lu 1eb7:Ll 1eb8:Lu
1eb9:Ll 1eba:Lu 1ebb:Ll 1ebc:Lu 1ebd:Ll 1ebe:Lu 1ebf:Ll 1ec0:Lu 1ec1:Ll 1ec2:Lu 1ec3:Ll 1ec4:Lu
1ec5:Ll 1ec6:Lu 1ec7:Ll 1ec8:Lu 1ec9:Ll 1eca:Lu 1ecb:Ll 1ecc:Lu 1ecd:Ll 1ece:Lu 1ecf:Ll 1ed0:Lu
1ed1:Ll 1ed2:Lu 1ed3:Ll 1ed4:Lu 1ed5:Ll 1ed6:Lu 1ed7:Ll 1ed8:Lu 1ed9:Ll 1eda:Lu 1edb:Ll 1edc:Lu
1edd:Ll 1ede:Lu 1edf:Ll 1ee0:Lu 1ee1:Ll 1ee2:Lu 1ee3:Ll 1ee4:Lu 1ee5:Ll 1ee6:Lu 1ee7:Ll 1ee8:Lu
1ee9:Ll 1eea:Lu 1eeb:Ll 1eec:Lu 1eed:Ll 1eee:Lu 1eef:Ll 1ef0:Lu 1ef1:Ll 1ef2:Lu 1ef3:Ll 1ef4:Lu
1ef5:Ll 1ef6:Lu 1ef7:Ll 1ef8:Lu 1ef9:Ll 1efa:Lu 1efb:Ll 1efc:Lu 1efd:Ll 1efe:Lu 1eff:Ll 1f08:Lu
1f10:Ll 1f16:Cn 1f18:Lu 1f1e:Cn 1f20:Ll 1f28:Lu 1f30:Ll 1f38:Lu 1f40:Ll 1f46:Cn 1f48:Lu 1f4e:Cn
1f50:Ll 1f58:Cn 1f59:Lu 1f5a:Cn 1f5b:Lu 1f5c:Cn 1f5d:Lu 1f5e:Cn 1f5f:Lu 1f60:Ll 1f68:Lu 1f70:Ll
1f7e:Cn 1f80:Ll 1f88:Lt 1f90:Ll 1f98:Lt 1fa0:Ll 1fa8:Lt 1fb0:Ll 1fb5:Cn 1fb6:Ll 1fb8:Lu 1fbc:Lt
1fbd:Sk 1fbe:Ll 1fbf:Sk 1fc2:Ll 1fc5:Cn 1fc6:Ll 1fc8:Lu 1fcc:Lt 1fcd:Sk 1fd0:Ll 1fd4:Cn 1fd6:Ll
1fd8:Lu 1fdc:Cn 1fdd:Sk 1fe0:Ll 1fe8:Lu 1fed:Sk 1ff0:Cn 1ff2:Ll 1ff5:Cn 1ff6:Ll 1ff8:Lu 1ffc:Lt
1ffd:Sk 1fff:Cn 2000:Zs 200b:Cf 2010:Pd 2016:Po 2018:Pi 2019:Pf 201a:Ps 201b:Pi 201d:Pf 201e:Ps
201f:Pi 2020:Po 2028:Zl 2029:Zp 202a:Cf 202f:Zs 2030:Po 2039:Pi 203a:Pf 203b:Po 203f:Pc 2041:Po
2044:Sm 2045:Ps 2046:Pe 2047:Po 2052:Sm 2053:Po 2054:Pc 2055:Po 205f:Zs 2060:Cf 2065:Cn 2066:Cf
2070:No 2071:Lm 2072:Cn 2074:No 207a:Sm 207d:Ps 207e:Pe 207f:Lm 2080:No 208a:Sm 208d:Ps 208e:Pe
208f:Cn 2090:Lm 209d:Cn 20a0:Sc 20c1:Cn 20d0:Mn 20dd:Me 20e1:Mn 20e2:Me 20e5:Mn 20f1:Cn 2100:So
2102:Lu 2103:So 2107:Lu 2108:So 210a:Ll 210b:Lu 210e:Ll 2110:Lu 2113:Ll 2114:So 2115:Lu 2116:So
2118:Sm 2119:Lu 211e:So 2124:Lu 2125:So 2126:Lu 2127:So 2128:Lu 2129:So 212a:Lu 212e:So 212f:Ll
2130:Lu 2134:Ll 2135:Lo 2139:Ll 213a:So 213c:Ll 213e:Lu 2140:Sm 2145:Lu 2146:Ll 214a:So 214b:Sm
214c:So 214e:Ll 214f:So 2150:No 2160:Nl 2183:Lu 2184:Ll 2185:Nl 2189:No 218a:So 218c:Cn 2190:Sm
2195:So 219a:Sm 219c:So 21a0:Sm 21a1:So 21a3:Sm 21a4:So 21a6:Sm 21a7:So 21ae:Sm 21af:So 21ce:Sm
21d0:So 21d2:Sm 21d3:So 21d4:Sm 21d5:So 21f4:Sm 2300:So 2308:Ps 2309:Pe 230a:Ps 230b:Pe 230c:So
2320:Sm 2322:So 2329:Ps 232a:Pe 232b:So 237c:Sm 237d:So 239b:Sm 23b4:So 23dc:Sm 23e2:So 2427:Cn
2440:So 244b:Cn 2460:No 249c:So 24ea:No 2500:So 25b7:Sm 25b8:So 25c1:Sm 25c2:So 25f8:Sm 2600:So
266f:Sm 2670:So 2768:Ps 2769:Pe 276a:Ps 276b:Pe 276c:Ps 276d:Pe 276e:Ps 276f:Pe 2770:Ps 2771:Pe
2772:Ps 2773:Pe 2774:Ps 2775:Pe 2776:No 2794:So 27c0:Sm 27c5:Ps 27c6:Pe 27c7:Sm 27e6:Ps 27e7:Pe
27e8:Ps 27e9:Pe 27ea:Ps 27eb:Pe 27ec:Ps 27ed:Pe 27ee:Ps 27ef:Pe 27f0:Sm 2800:So 2900:Sm 2983:Ps
2984:Pe 2985:Ps 2986:Pe 2987:Ps 2988:Pe 2989:Ps 298a:Pe 298b:Ps 298c:Pe 298d:Ps 298e:Pe 298f:Ps
2990:Pe 2991:Ps 2992:Pe 2993:Ps 2994:Pe 2995:Ps 2996:Pe 2997:Ps 2998:Pe 2999:Sm 29d8:Ps 29d9:Pe
29da:Ps 29db:Pe 29dc:Sm 29fc:Ps 29fd:Pe 29fe:Sm 2b00:So 2b30:Sm 2b45:So 2b47:Sm 2b4d:So 2b74:Cn
2b76:So 2b96:Cn 2b97:So 2c00:Lu 2c30:Ll 2c60:Lu 2c61:Ll 2c62:Lu 2c65:Ll 2c67:Lu 2c68:Ll 2c69:Lu
2c6a:Ll 2c6b:Lu 2c6c:Ll 2c6d:Lu 2c71:Ll 2c72:Lu 2c73:Ll 2c75:Lu 2c76:Ll 2c7c:Lm 2c7e:Lu 2c81:Ll
2c82:Lu 2c83:Ll 2c84:Lu 2c85:Ll 2c86:Lu 2c87:Ll 2c88:Lu 2c89:Ll 2c8a:Lu 2c8b:Ll 2c8c:Lu 2c8d:Ll
2c8e:Lu 2c8f:Ll 2c90:Lu 2c91:Ll 2c92:Lu 2c93:Ll 2c94:Lu 2c95:Ll 2c96:Lu 2c97:Ll 2c98:Lu 2c99:Ll
2c9a:Lu 2c9b:Ll 2c9c:Lu 2c9d:Ll 2c9e:Lu 2c9f:Ll 2ca0:Lu 2ca1:Ll 2ca2:Lu 2ca3:Ll 2ca4:Lu 2ca5:Ll
2ca6:Lu 2ca7:Ll 2ca8:Lu 2ca9:Ll 2caa:Lu 2cab:Ll 2cac:Lu 2cad:Ll 2cae:Lu 2caf:Ll 2cb0:Lu 2cb1:Ll
2cb2:Lu 2cb3:Ll 2cb4:Lu 2cb5:Ll 2cb6:Lu 2cb7:Ll 2cb8:Lu 2cb9:Ll 2cba:Lu 2cbb:Ll 2cbc:Lu 2cbd:Ll
2cbe:Lu 2cbf:Ll 2cc0:Lu 2cc1:Ll 2cc2:Lu 2cc3:Ll 2cc4:Lu 2cc5:Ll 2cc6:Lu 2cc7:Ll 2cc8:Lu 2cc9:Ll
2cca:Lu 2ccb:Ll 2ccc:Lu 2ccd:Ll 2cce:Lu 2ccf:Ll 2cd0:Lu 2cd1:Ll 2cd2:Lu 2cd3:Ll 2cd4:Lu 2cd5:Ll
2cd6:Lu 2cd7:Ll 2cd8:Lu 2cd9:Ll 2cda:Lu 2cdb:Ll 2cdc:Lu 2cdd:Ll 2cde:Lu 2cdf:Ll 2ce0:Lu 2ce1:Ll
2ce2:Lu 2ce3:Ll 2ce5:So 2ceb:Lu 2cec:Ll 2ced:Lu 2cee:Ll 2cef:Mn 2cf2:Lu 2cf3:Ll 2cf4:Cn 2cf9:Po
2cfd:No 2cfe:Po 2d00:Ll 2d26:Cn 2d27:Ll 2d28:Cn 2d2d:Ll 2d2e:Cn 2d30:Lo 2d68:Cn 2d6f:Lm 2d70:Po
2d71:Cn 2d7f:Mn 2d80:Lo 2d97:Cn 2da0:Lo 2da7:Cn 2da8:Lo 2daf:Cn 2db0:Lo 2db7:Cn 2db8:Lo 2dbf:Cn
2dc0:Lo 2dc7:Cn 2dc8:Lo 2dcf:Cn 2dd0:Lo 2dd7:Cn 2dd8:Lo 2ddf:Cn 2de0:Mn 2e00:Po 2e02:Pi 2e03:Pf
2e04:Pi 2e05:Pf 2e06:Po 2e09:Pi 2e0a:Pf 2e0b:Po 2e0c:Pi 2e0d:Pf 2e0e:Po 2e17:Pd 2e18:Po 2e1a:Pd
2e1b:Po 2e1c:Pi 2e1d:Pf 2e1e:Po 2e20:Pi 2e21:Pf 2e22:Ps 2e23:Pe 2e24:Ps 2e25:Pe 2e26:Ps 2e27:Pe
2e28:Ps 2e29:Pe 2e2a:Po 2e2f:Lm 2e30:Po 2e3a:Pd 2e3c:Po 2e40:Pd 2e41:Po 2e42:Ps 2e43:Po 2e50:So
2e52:Po 2e55:Ps 2e56:Pe 2e57:Ps 2e58:Pe 2e59:Ps 2e5a:Pe 2e5b:Ps 2e5c:Pe 2e5d:Pd 2e5e:Cn 2e80:So
2e9a:Cn 2e9b:So 2ef4:Cn 2f00:So 2fd6:Cn 2ff0:So 2ffc:Cn 3000:Zs 3001:Po 3004:So 3005:Lm 3006:Lo
3007:Nl 3008:Ps 3009:Pe 300a:Ps 300b:Pe 300c:Ps 300d:Pe 300e:Ps 300f:Pe 3010:Ps 3011:Pe 3012:So
3014:Ps 3015:Pe 3016:Ps 3017:Pe 3018:Ps 3019:Pe 301a:Ps 301b:Pe 301c:Pd 301d:Ps 301e:Pe 3020:So
3021:Nl 302a:Mn 302e:Mc 3030:Pd 3031:Lm 3036:So 3038:Nl 303b:Lm 303c:Lo 303d:Po 303e:So 3040:Cn
3041:Lo 3097:Cn 3099:Mn 309b:Sk 309d:Lm 309f:Lo 30a0:Pd 30a1:Lo 30fb:Po 30fc:Lm 30ff:Lo 3100:Cn
3105:Lo 3130:Cn 3131:Lo 318f:Cn 3190:So 3192:No 3196:So 31a0:Lo 31c0:So 31e4:Cn 31f0:Lo 3200:So
321f:Cn 3220:No 322a:So 3248:No 3250:So 3251:No 3260:So 3280:No 328a:So 32b1:No 32c0:So 3400:Lo
4dc0:So 4e00:Lo a015:Lm a016:Lo a48d:Cn a490:So a4c7:Cn a4d0:Lo a4f8:Lm a4fe:Po a500:Lo a60c:Lm
a60d:Po a610:Lo a620:Nd a62a:Lo a62c:Cn a640:Lu a641:Ll a642:Lu a643:Ll a644:Lu a645:Ll a646:Lu
a647:Ll a648:Lu a649:Ll a64a:Lu a64b:Ll a64c:Lu a64d:Ll a64e:Lu a64f:Ll a650:Lu a651:Ll a652:Lu
a653:Ll a654:Lu a655:Ll a656:Lu a657:Ll a658:Lu a659:Ll a65a:Lu a65b:Ll a65c:Lu a65d:Ll a65e:Lu
a65f:Ll a660:Lu a661:Ll a662:Lu a663:Ll a664:Lu a665:Ll a666:Lu a667:Ll a668:Lu a669:Ll a66a:Lu
a66b:Ll a66c:Lu a66d:Ll a66e:Lo a66f:Mn a670:Me a673:Po a674:Mn a67e:Po a67f:Lm a680:Lu a681:Ll
a682:Lu a683:Ll a684:Lu a685:Ll a686:Lu a687:Ll a688:Lu a689:Ll a68a:Lu a68b:Ll a68c:Lu a68d:Ll
a68e:Lu a68f:Ll a690:Lu a691:Ll a692:Lu a693:Ll a694:Lu a695:Ll a696:Lu a697:Ll a698:Lu a699:Ll
a69a:Lu a69b:Ll a69c:Lm a69e:Mn a6a0:Lo a6e6:Nl a6f0:Mn a6f2:Po a6f8:Cn a700:Sk a717:Lm a720:Sk
a722:Lu a723:Ll a724:Lu a725:Ll a726:Lu a727:Ll a728:Lu a729:Ll a72a:Lu a72b:Ll a72c:Lu a72d:Ll
a72e:Lu a72f:Ll a732:Lu a733:Ll a734:Lu a735:Ll a736:Lu a737:Ll a738:Lu a739:Ll a73a:Lu a73b:Ll
a73c:Lu a73d:Ll a73e:Lu a73f:Ll a740:Lu a741:Ll a742:Lu a743:Ll a744:Lu a745:Ll a746:Lu a747:Ll
a748:Lu a749:Ll a74a:Lu a74b:Ll a74c:Lu a74d:Ll a74e:Lu a74f:Ll a750:Lu a751:Ll a752:Lu a753:Ll
a754:Lu a755:Ll a756:Lu a757:Ll a758:Lu a759:Ll a75a:Lu a75b:Ll a75c:Lu a75d:Ll a75e:Lu a75f:Ll
a760:Lu a761:Ll a762:Lu a763:Ll a764:Lu a765:Ll a766:Lu a767:Ll a768:Lu a769:Ll a76a:Lu a76b:Ll
a76c:Lu a76d:Ll a76e:Lu a76f:Ll a770:Lm a771:Ll a779:Lu a77a:Ll a77b:Lu a77c:Ll a77d:Lu a77f:Ll
a780:Lu a781:Ll a782:Lu a783:Ll a784:Lu a785:Ll a786:Lu a787:Ll a788:Lm a789:Sk a78b:Lu a78c:Ll
a78d:Lu a78e:Ll a78f:Lo a790:Lu a791:Ll a792:Lu a793:Ll a796:Lu a797:Ll a798:Lu a799:Ll a79a:Lu
a79b:Ll a79c:Lu a79d:Ll a79e:Lu a79f:Ll a7a0:Lu a7a1:Ll a7a2:Lu a7a3:Ll a7a4:Lu a7a5:Ll a7a6:Lu
a7a7:Ll a7a8:Lu a7a9:Ll a7aa:Lu a7af:Ll a7b0:Lu a7b5:Ll a7b6:Lu a7b7:Ll a7b8:Lu a7b9:Ll a7ba:Lu
a7bb:Ll a7bc:Lu a7bd:Ll a7be:Lu a7bf:Ll a7c0:Lu a7c1:Ll a7c2:Lu a7c3:Ll a7c4:Lu a7c8:Ll a7c9:Lu
a7ca:Ll a7cb:Cn a7d0:Lu a7d1:Ll a7d2:Cn a7d3:Ll a7d4:Cn a7d5:Ll a7d6:Lu a7d7:Ll a7d8:Lu a7d9:Ll
a7da:Cn a7f2:Lm a7f5:Lu a7f6:Ll a7f7:Lo a7f8:Lm a7fa:Ll a7fb:Lo a802:Mn a803:Lo a806:Mn a807:Lo
a80b:Mn a80c:Lo a823:Mc a825:Mn a827:Mc a828:So a82c:Mn a82d:Cn a830:No a836:So a838:Sc a839:So
a83a:Cn a840:Lo a874:Po a878:Cn a880:Mc a882:Lo a8b4:Mc a8c4:Mn a8c6:Cn a8ce:Po a8d0:Nd a8da:Cn
a8e0:Mn a8f2:Lo a8f8:Po a8fb:Lo a8fc:Po a8fd:Lo a8ff:Mn a900:Nd a90a:Lo a926:Mn a92e:Po a930:Lo
a947:Mn a952:Mc a954:Cn a95f:Po a960:Lo a97d:Cn a980:Mn a983:Mc a984:Lo a9b3:Mn a9b4:Mc a9b6:Mn
a9ba:Mc a9bc:Mn a9be:Mc a9c1:Po a9ce:Cn a9cf:Lm a9d0:Nd a9da:Cn a9de:Po a9e0:Lo a9e5:Mn a9e6:Lm
a9e7:Lo a9f0:Nd a9fa:Lo a9ff:Cn aa00:Lo aa29:Mn aa2f:Mc aa31:Mn aa33:Mc aa35:Mn aa37:Cn aa40:Lo
aa43:Mn aa44:Lo aa4c:Mn aa4d:Mc aa4e:Cn aa50:Nd aa5a:Cn aa5c:Po aa60:Lo aa70:Lm aa71:Lo aa77:So
aa7a:Lo aa7b:Mc aa7c:Mn aa7d:Mc aa7e:Lo aab0:Mn aab1:Lo aab2:Mn aab5:Lo aab7:Mn aab9:Lo aabe:Mn
aac0:Lo aac1:Mn aac2:Lo aac3:Cn aadb:Lo aadd:Lm aade:Po aae0:Lo aaeb:Mc aaec:Mn aaee:Mc aaf0:Po
aaf2:Lo aaf3:Lm aaf5:Mc aaf6:Mn aaf7:Cn ab01:Lo ab07:Cn ab09:Lo ab0f:Cn ab11:Lo ab17:Cn ab20:Lo
ab27:Cn ab28:Lo ab2f:Cn ab30:Ll ab5b:Sk ab5c:Lm ab60:Ll ab69:Lm ab6a:Sk ab6c:Cn ab70:Ll abc0:Lo
abe3:Mc abe5:Mn abe6:Mc abe8:Mn abe9:Mc abeb:Po abec:Mc abed:Mn abee:Cn abf0:Nd abfa:Cn ac00:Lo
d7a4:Cn d7b0:Lo d7c7:Cn d7cb:Lo d7fc:Cn d800:Cs e000:Co f900:Lo fa6e:Cn fa70:Lo fada:Cn fb00:Ll
fb07:Cn fb13:Ll fb18:Cn fb1d:Lo fb1e:Mn fb1f:Lo fb29:Sm fb2a:Lo fb37:Cn fb38:Lo fb3d:Cn fb3e:Lo
fb3f:Cn fb40:Lo fb42:Cn fb43:Lo fb45:Cn fb46:Lo fbb2:Sk fbc3:Cn fbd3:Lo fd3e:Pe fd3f:Ps fd40:So
fd50:Lo fd90:Cn fd92:Lo fdc8:Cn fdcf:So fdd0:Cn fdf0:Lo fdfc:Sc fdfd:So fe00:Mn fe10:Po fe17:Ps
fe18:Pe fe19:Po fe1a:Cn fe20:Mn fe30:Po fe31:Pd fe33:Pc fe35:Ps fe36:Pe fe37:Ps fe38:Pe fe39:Ps
fe3a:Pe fe3b:Ps fe3c:Pe fe3d:Ps fe3e:Pe fe3f:Ps fe40:Pe fe41:Ps fe42:Pe fe43:Ps fe44:Pe fe45:Po
fe47:Ps fe48:Pe fe49:Po fe4d:Pc fe50:Po fe53:Cn fe54:Po fe58:Pd fe59:Ps fe5a:Pe fe5b:Ps fe5c:Pe
fe5d:Ps fe5e:Pe fe5f:Po fe62:Sm fe63:Pd fe64:Sm fe67:Cn fe68:Po fe69:Sc fe6a:Po fe6c:Cn fe70:Lo
fe75:Cn fe76:Lo fefd:Cn feff:Cf ff00:Cn ff01:Po ff04:Sc ff05:Po ff08:Ps ff09:Pe ff0a:Po ff0b:Sm
ff0c:Po ff0d:Pd ff0e:Po ff10:Nd ff1a:Po ff1c:Sm ff1f:Po ff21:Lu ff3b:Ps ff3c:Po ff3d:Pe ff3e:Sk
ff3f:Pc ff40:Sk ff41:Ll ff5b:Ps ff5c:Sm ff5d:Pe ff5e:Sm ff5f:Ps ff60:Pe ff61:Po ff62:Ps ff63:Pe
ff64:Po ff66:Lo ff70:Lm ff71:Lo ff9e:Lm ffa0:Lo ffbf:Cn ffc2:Lo ffc8:Cn ffca:Lo ffd0:Cn ffd2:Lo
ffd8:Cn ffda:Lo ffdd:Cn ffe0:Sc ffe2:Sm ffe3:Sk ffe4:So ffe5:Sc ffe7:Cn ffe8:So ffe9:Sm ffed:So
ffef:Cn fff9:Cf fffc:So fffe:Cn 10000:Lo 1000c:Cn 1000d:Lo 10027:Cn 10028:Lo 1003b:Cn 1003c:Lo
1003e:Cn 1003f:Lo 1004e:Cn 10050:Lo 1005e:Cn 10080:Lo 100fb:Cn 10100:Po 10103:Cn 10107:No 10134:Cn
10137:So 10140:Nl 10175:No 10179:So 1018a:No 1018c:So 1018f:Cn 10190:So 1019d:Cn 101a0:So 101a1:Cn
101d0:So 101fd:Mn 101fe:Cn 10280:Lo 1029d:Cn 102a0:Lo 102d1:Cn 102e0:Mn 102e1:No 102fc:Cn 10300:Lo
10320:No 10324:Cn 1032d:Lo 10341:Nl 10342:Lo 1034a:Nl 1034b:Cn 10350:Lo 10376:Mn 1037b:Cn 10380:Lo
1039e:Cn 1039f:Po 103a0:Lo 103c4:Cn 103c8:Lo 103d0:Po 103d1:Nl 103d6:Cn 10400:Lu 10428:Ll 10450:Lo
1049e:Cn 104a0:Nd 104aa:Cn 104b0:Lu 104d4:Cn 104d8:Ll 104fc:Cn 10500:Lo 10528:Cn 10530:Lo 10564:Cn
1056f:Po 10570:Lu 1057b:Cn 1057c:Lu 1058b:Cn 1058c:Lu 10593:Cn 10594:Lu 10596:Cn 10597:Ll 105a2:Cn
105a3:Ll 105b2:Cn 105b3:Ll 105ba:Cn 105bb:Ll 105bd:Cn 10600:Lo 10737:Cn 10740:Lo 10756:Cn 10760:Lo
10768:Cn 10780:Lm 10786:Cn 10787:Lm 107b1:Cn 107b2:Lm 107bb:Cn 10800:Lo 10806:Cn 10808:Lo 10809:Cn
1080a:Lo 10836:Cn 10837:Lo 10839:Cn 1083c:Lo 1083d:Cn 1083f:Lo 10856:Cn 10857:Po 10858:No 10860:Lo
10877:So 10879:No 10880:Lo 1089f:Cn 108a7:No 108b0:Cn 108e0:Lo 108f3:Cn 108f4:Lo 108f6:Cn 108fb:No
10900:Lo 10916:No 1091c:Cn 1091f:Po 10920:Lo 1093a:Cn 1093f:Po 10940:Cn 10980:Lo 109b8:Cn 109bc:No
109be:Lo 109c0:No 109d0:Cn 109d2:No 10a00:Lo 10a01:Mn 10a04:Cn 10a05:Mn 10a07:Cn 10a0c:Mn 10a10:Lo
10a14:Cn 10a15:Lo 10a18:Cn 10a19:Lo 10a36:Cn 10a38:Mn 10a3b:Cn 10a3f:Mn 10a40:No 10a49:Cn 10a50:Po
10a59:Cn 10a60:Lo 10a7d:No 10a7f:Po 10a80:Lo 10a9d:No 10aa0:Cn 10ac0:Lo 10ac8:So 10ac9:Lo 10ae5:Mn
10ae7:Cn 10aeb:No 10af0:Po 10af7:Cn 10b00:Lo 10b36:Cn 10b39:Po 10b40:Lo 10b56:Cn 10b58:No 10b60:Lo
10b73:Cn 10b78:No 10b80:Lo 10b92:Cn 10b99:Po 10b9d:Cn 10ba9:No 10bb0:Cn 10c00:Lo 10c49:Cn 10c80:Lu
10cb3:Cn 10cc0:Ll 10cf3:Cn 10cfa:No 10d00:Lo 10d24:Mn 10d28:Cn 10d30:Nd 10d3a:Cn 10e60:No 10e7f:Cn
10e80:Lo 10eaa:Cn 10eab:Mn 10ead:Pd 10eae:Cn 10eb0:Lo 10eb2:Cn 10f00:Lo 10f1d:No 10f27:Lo 10f28:Cn
10f30:Lo 10f46:Mn 10f51:No 10f55:Po 10f5a:Cn 10f70:Lo 10f82:Mn 10f86:Po 10f8a:Cn 10fb0:Lo 10fc5:No
10fcc:Cn 10fe0:Lo 10ff7:Cn 11000:Mc 11001:Mn 11002:Mc 11003:Lo 11038:Mn 11047:Po 1104e:Cn 11052:No
11066:Nd 11070:Mn 11071:Lo 11073:Mn 11075:Lo 11076:Cn 1107f:Mn 11082:Mc 11083:Lo 110b0:Mc 110b3:Mn
110b7:Mc 110b9:Mn 110bb:Po 110bd:Cf 110be:Po 110c2:Mn 110c3:Cn 110cd:Cf 110ce:Cn 110d0:Lo 110e9:Cn
110f0:Nd 110fa:Cn 11100:Mn 11103:Lo 11127:Mn 1112c:Mc 1112d:Mn 11135:Cn 11136:Nd 11140:Po 11144:Lo
11145:Mc 11147:Lo 11148:Cn 11150:Lo 11173:Mn 11174:Po 11176:Lo 11177:Cn 11180:Mn 11182:Mc 11183:Lo
111b3:Mc 111b6:Mn 111bf:Mc 111c1:Lo 111c5:Po 111c9:Mn 111cd:Po 111ce:Mc 111cf:Mn 111d0:Nd 111da:Lo
111db:Po 111dc:Lo 111dd:Po 111e0:Cn 111e1:No 111f5:Cn 11200:Lo 11212:Cn 11213:Lo 1122c:Mc 1122f:Mn
11232:Mc 11234:Mn 11235:Mc 11236:Mn 11238:Po 1123e:Mn 1123f:Cn 11280:Lo 11287:Cn 11288:Lo 11289:Cn
1128a:Lo 1128e:Cn 1128f:Lo 1129e:Cn 1129f:Lo 112a9:Po 112aa:Cn 112b0:Lo 112df:Mn 112e0:Mc 112e3:Mn
112eb:Cn 112f0:Nd 112fa:Cn 11300:Mn 11302:Mc 11304:Cn 11305:Lo 1130d:Cn 1130f:Lo 11311:Cn 11313:Lo
11329:Cn 1132a:Lo 11331:Cn 11332:Lo 11334:Cn 11335:Lo 1133a:Cn 1133b:Mn 1133d:Lo 1133e:Mc 11340:Mn
11341:Mc 11345:Cn 11347:Mc 11349:Cn 1134b:Mc 1134e:Cn 11350:Lo 11351:Cn 11357:Mc 11358:Cn 1135d:Lo
11362:Mc 11364:Cn 11366:Mn 1136d:Cn 11370:Mn 11375:Cn 11400:Lo 11435:Mc 11438:Mn 11440:Mc 11442:Mn
11445:Mc 11446:Mn 11447:Lo 1144b:Po 11450:Nd 1145a:Po 1145c:Cn 1145d:Po 1145e:Mn 1145f:Lo 11462:Cn
11480:Lo 114b0:Mc 114b3:Mn 114b9:Mc 114ba:Mn 114bb:Mc 114bf:Mn 114c1:Mc 114c2:Mn 114c4:Lo 114c6:Po
114c7:Lo 114c8:Cn 114d0:Nd 114da:Cn 11580:Lo 115af:Mc 115b2:Mn 115b6:Cn 115b8:Mc 115bc:Mn 115be:Mc
115bf:Mn 115c1:Po 115d8:Lo 115dc:Mn 115de:Cn 11600:Lo 11630:Mc 11633:Mn 1163b:Mc 1163d:Mn 1163e:Mc
1163f:Mn 11641:Po 11644:Lo 11645:Cn 11650:Nd 1165a:Cn 11660:Po 1166d:Cn 11680:Lo 116ab:Mn 116ac:Mc
116ad:Mn 116ae:Mc 116b0:Mn 116b6:Mc 116b7:Mn 116b8:Lo 116b9:Po 116ba:Cn 116c0:Nd 116ca:Cn 11700:Lo
1171b:Cn 1171d:Mn 11720:Mc 11722:Mn 11726:Mc 11727:Mn 1172c:Cn 11730:Nd 1173a:No 1173c:Po 1173f:So
11740:Lo 11747:Cn 11800:Lo 1182c:Mc 1182f:Mn 11838:Mc 11839:Mn 1183b:Po 1183c:Cn 118a0:Lu 118c0:Ll
118e0:Nd 118ea:No 118f3:Cn 118ff:Lo 11907:Cn 11909:Lo 1190a:Cn 1190c:Lo 11914:Cn 11915:Lo 11917:Cn
11918:Lo 11930:Mc 11936:Cn 11937:Mc 11939:Cn 1193b:Mn 1193d:Mc 1193e:Mn 1193f:Lo 11940:Mc 11941:Lo
11942:Mc 11943:Mn 11944:Po 11947:Cn 11950:Nd 1195a:Cn 119a0:Lo 119a8:Cn 119aa:Lo 119d1:Mc 119d4:Mn
119d8:Cn 119da:Mn 119dc:Mc 119e0:Mn 119e1:Lo 119e2:Po 119e3:Lo 119e4:Mc 119e5:Cn 11a00:Lo 11a01:Mn
11a0b:Lo 11a33:Mn 11a39:Mc 11a3a:Lo 11a3b:Mn 11a3f:Po 11a47:Mn 11a48:Cn 11a50:Lo 11a51:Mn 11a57:Mc
11a59:Mn 11a5c:Lo 11a8a:Mn 11a97:Mc 11a98:Mn 11a9a:Po 11a9d:Lo 11a9e:Po 11aa3:Cn 11ab0:Lo 11af9:Cn
11c00:Lo 11c09:Cn 11c0a:Lo 11c2f:Mc 11c30:Mn 11c37:Cn 11c38:Mn 11c3e:Mc 11c3f:Mn 11c40:Lo 11c41:Po
11c46:Cn 11c50:Nd 11c5a:No 11c6d:Cn 11c70:Po 11c72:Lo 11c90:Cn 11c92:Mn 11ca8:Cn 11ca9:Mc 11caa:Mn
11cb1:Mc 11cb2:Mn 11cb4:Mc 11cb5:Mn 11cb7:Cn 11d00:Lo 11d07:Cn 11d08:Lo 11d0a:Cn 11d0b:Lo 11d31:Mn
11d37:Cn 11d3a:Mn 11d3b:Cn 11d3c:Mn 11d3e:Cn 11d3f:Mn 11d46:Lo 11d47:Mn 11d48:Cn 11d50:Nd 11d5a:Cn
11d60:Lo 11d66:Cn 11d67:Lo 11d69:Cn 11d6a:Lo 11d8a:Mc 11d8f:Cn 11d90:Mn 11d92:Cn 11d93:Mc 11d95:Mn
11d96:Mc 11d97:Mn 11d98:Lo 11d99:Cn 11da0:Nd 11daa:Cn 11ee0:Lo 11ef3:Mn 11ef5:Mc 11ef7:Po 11ef9:Cn
11fb0:Lo 11fb1:Cn 11fc0:No 11fd5:So 11fdd:Sc 11fe1:So 11ff2:Cn 11fff:Po 12000:Lo 1239a:Cn 12400:Nl
1246f:Cn 12470:Po 12475:Cn 12480:Lo 12544:Cn 12f90:Lo 12ff1:Po 12ff3:Cn 13000:Lo 1342f:Cn 13430:Cf
13439:Cn 14400:Lo 14647:Cn 16800:Lo 16a39:Cn 16a40:Lo 16a5f:Cn 16a60:Nd 16a6a:Cn 16a6e:Po 16a70:Lo
16abf:Cn 16ac0:Nd 16aca:Cn 16ad0:Lo 16aee:Cn 16af0:Mn 16af5:Po 16af6:Cn 16b00:Lo 16b30:Mn 16b37:Po
16b3c:So 16b40:Lm 16b44:Po 16b45:So 16b46:Cn 16b50:Nd 16b5a:Cn 16b5b:No 16b62:Cn 16b63:Lo 16b78:Cn
16b7d:Lo 16b90:Cn 16e40:Lu 16e60:Ll 16e80:No 16e97:Po 16e9b:Cn 16f00:Lo 16f4b:Cn 16f4f:Mn 16f50:Lo
16f51:Mc 16f88:Cn 16f8f:Mn 16f93:Lm 16fa0:Cn 16fe0:Lm 16fe2:Po 16fe3:Lm 16fe4:Mn 16fe5:Cn 16ff0:Mc
16ff2:Cn 17000:Lo 187f8:Cn 18800:Lo 18cd6:Cn 18d00:Lo 18d09:Cn 1aff0:Lm 1aff4:Cn 1aff5:Lm 1affc:Cn
1affd:Lm 1afff:Cn 1b000:Lo 1b123:Cn 1b150:Lo 1b153:Cn 1b164:Lo 1b168:Cn 1b170:Lo 1b2fc:Cn 1bc00:Lo
1bc6b:Cn 1bc70:Lo 1bc7d:Cn 1bc80:Lo 1bc89:Cn 1bc90:Lo 1bc9a:Cn 1bc9c:So 1bc9d:Mn 1bc9f:Po 1bca0:Cf
1bca4:Cn 1cf00:Mn 1cf2e:Cn 1cf30:Mn 1cf47:Cn 1cf50:So 1cfc4:Cn 1d000:So 1d0f6:Cn 1d100:So 1d127:Cn
1d129:So 1d165:Mc 1d167:Mn 1d16a:So 1d16d:Mc 1d173:Cf 1d17b:Mn 1d183:So 1d185:Mn 1d18c:So 1d1aa:Mn
1d1ae:So 1d1eb:Cn 1d200:So 1d242:Mn 1d245:So 1d246:Cn 1d2e0:No 1d2f4:Cn 1d300:So 1d357:Cn 1d360:No
1d379:Cn 1d400:Lu 1d41a:Ll 1d434:Lu 1d44e:Ll 1d455:Cn 1d456:Ll 1d468:Lu 1d482:Ll 1d49c:Lu 1d49d:Cn
1d49e:Lu 1d4a0:Cn 1d4a2:Lu 1d4a3:Cn 1d4a5:Lu 1d4a7:Cn 1d4a9:Lu 1d4ad:Cn 1d4ae:Lu 1d4b6:Ll 1d4ba:Cn
1d4bb:Ll 1d4bc:Cn 1d4bd:Ll 1d4c4:Cn 1d4c5:Ll 1d4d0:Lu 1d4ea:Ll 1d504:Lu 1d506:Cn 1d507:Lu 1d50b:Cn
1d50d:Lu 1d515:Cn 1d516:Lu 1d51d:Cn 1d51e:Ll 1d538:Lu 1d53a:Cn 1d53b:Lu 1d53f:Cn 1d540:Lu 1d545:Cn
1d546:Lu 1d547:Cn 1d54a:Lu 1d551:Cn 1d552:Ll 1d56c:Lu 1d586:Ll 1d5a0:Lu 1d5ba:Ll 1d5d4:Lu 1d5ee:Ll
1d608:Lu 1d622:Ll 1d63c:Lu 1d656:Ll 1d670:Lu 1d68a:Ll 1d6a6:Cn 1d6a8:Lu 1d6c1:Sm 1d6c2:Ll 1d6db:Sm
1d6dc:Ll 1d6e2:Lu 1d6fb:Sm 1d6fc:Ll 1d715:Sm 1d716:Ll 1d71c:Lu 1d735:Sm 1d736:Ll 1d74f:Sm 1d750:Ll
1d756:Lu 1d76f:Sm 1d770:Ll 1d789:Sm 1d78a:Ll 1d790:Lu 1d7a9:Sm 1d7aa:Ll 1d7c3:Sm 1d7c4:Ll 1d7ca:Lu
1d7cb:Ll 1d7cc:Cn 1d7ce:Nd 1d800:So 1da00:Mn 1da37:So 1da3b:Mn 1da6d:So 1da75:Mn 1da76:So 1da84:Mn
1da85:So 1da87:Po 1da8c:Cn 1da9b:Mn 1daa0:Cn 1daa1:Mn 1dab0:Cn 1df00:Ll 1df0a:Lo 1df0b:Ll 1df1f:Cn
1e000:Mn 1e007:Cn 1e008:Mn 1e019:Cn 1e01b:Mn 1e022:Cn 1e023:Mn 1e025:Cn 1e026:Mn 1e02b:Cn 1e100:Lo
1e12d:Cn 1e130:Mn 1e137:Lm 1e13e:Cn 1e140:Nd 1e14a:Cn 1e14e:Lo 1e14f:So 1e150:Cn 1e290:Lo 1e2ae:Mn
1e2af:Cn 1e2c0:Lo 1e2ec:Mn 1e2f0:Nd 1e2fa:Cn 1e2ff:Sc 1e300:Cn 1e7e0:Lo 1e7e7:Cn 1e7e8:Lo 1e7ec:Cn
1e7ed:Lo 1e7ef:Cn 1e7f0:Lo 1e7ff:Cn 1e800:Lo 1e8c5:Cn 1e8c7:No 1e8d0:Mn 1e8d7:Cn 1e900:Lu 1e922:Ll
1e944:Mn 1e94b:Lm 1e94c:Cn 1e950:Nd 1e95a:Cn 1e95e:Po 1e960:Cn 1ec71:No 1ecac:So 1ecad:No 1ecb0:Sc
1ecb1:No 1ecb5:Cn 1ed01:No 1ed2e:So 1ed2f:No 1ed3e:Cn 1ee00:Lo 1ee04:Cn 1ee05:Lo 1ee20:Cn 1ee21:Lo
1ee23:Cn 1ee24:Lo 1ee25:Cn 1ee27:Lo 1ee28:Cn 1ee29:Lo 1ee33:Cn 1ee34:Lo 1ee38:Cn 1ee39:Lo 1ee3a:Cn
1ee3b:Lo 1ee3c:Cn 1ee42:Lo 1ee43:Cn 1ee47:Lo 1ee48:Cn 1ee49:Lo 1ee4a:Cn 1ee4b:Lo 1ee4c:Cn 1ee4d:Lo
1ee50:Cn 1ee51:Lo 1ee53:Cn 1ee54:Lo 1ee55:Cn 1ee57:Lo 1ee58:Cn 1ee59:Lo 1ee5a:Cn 1ee5b:Lo 1ee5c:Cn
1ee5d:Lo 1ee5e:Cn 1ee5f:Lo 1ee60:Cn 1ee61:Lo 1ee63:Cn 1ee64:Lo 1ee65:Cn 1ee67:Lo 1ee6b:Cn 1ee6c:Lo
1ee73:Cn 1ee74:Lo 1ee78:Cn 1ee79:Lo 1ee7d:Cn 1ee7e:Lo 1ee7f:Cn 1ee80:Lo 1ee8a:Cn 1ee8b:Lo 1ee9c:Cn
1eea1:Lo 1eea4:Cn 1eea5:Lo 1eeaa:Cn 1eeab:Lo 1eebc:Cn 1eef0:Sm 1eef2:Cn 1f000:So 1f02c:Cn 1f030:So
1f094:Cn 1f0a0:So 1f0af:Cn 1f0b1:So 1f0c0:Cn 1f0c1:So 1f0d0:Cn 1f0d1:So 1f0f6:Cn 1f100:No 1f10d:So
1f1ae:Cn 1f1e6:So 1f203:Cn 1f210:So 1f23c:Cn 1f240:So 1f249:Cn 1f250:So 1f252:Cn 1f260:So 1f266:Cn
1f300:So 1f3fb:Sk 1f400:So 1f6d8:Cn 1f6dd:So 1f6ed:Cn 1f6f0:So 1f6fd:Cn 1f700:So 1f774:Cn 1f780:So
1f7d9:Cn 1f7e0:So 1f7ec:Cn 1f7f0:So 1f7f1:Cn 1f800:So 1f80c:Cn 1f810:So 1f848:Cn 1f850:So 1f85a:Cn
1f860:So 1f888:Cn 1f890:So 1f8ae:Cn 1f8b0:So 1f8b2:Cn 1f900:So 1fa54:Cn 1fa60:So 1fa6e:Cn 1fa70:So
1fa75:Cn 1fa78:So 1fa7d:Cn 1fa80:So 1fa87:Cn 1fa90:So 1faad:Cn 1fab0:So 1fabb:Cn 1fac0:So 1fac6:Cn
1fad0:So 1fada:Cn 1fae0:So 1fae8:Cn 1faf0:So 1faf7:Cn 1fb00:So 1fb93:Cn 1fb94:So 1fbcb:Cn 1fbf0:Nd
1fbfa:Cn 20000:Lo 2a6e0:Cn 2a700:Lo 2b739:Cn 2b740:Lo 2b81e:Cn 2b820:Lo 2cea2:Cn 2ceb0:Lo 2ebe1:Cn
2f800:Lo 2fa1e:Cn 30000:Lo 3134b:Cn e0001:Cf e0002:Cn e0020:Cf e0080:Cn e0100:Mn e01f0:Cn f0000:Co
ffffe:Cn 100000:Co 10fffe:Cn
"""
"""The first code of each run, and its category."""

CASES: Final = """
0:- 27:-i 28:- 2e:-i 2f:- 3a:-i 3b:- 41:u 5b:- 5e:-i 5f:- 60:-i 61:l 7b:- a8:-i a9:- aa:l ab:- ad:-i
ae:- af:-i b0:- b4:-i b5:l b6:- b7:-i b9:- ba:l bb:- c0:u d7:- d8:u df:l f7:- f8:l 100:u 101:l 102:u
103:l 104:u 105:l 106:u 107:l 108:u 109:l 10a:u 10b:l 10c:u 10d:l 10e:u 10f:l 110:u 111:l 112:u
113:l 114:u 115:l 116:u 117:l 118:u 119:l 11a:u 11b:l 11c:u 11d:l 11e:u 11f:l 120:u 121:l 122:u
123:l 124:u 125:l 126:u 127:l 128:u 129:l 12a:u 12b:l 12c:u 12d:l 12e:u 12f:l 130:u 131:l 132:u
133:l 134:u 135:l 136:u 137:l 139:u 13a:l 13b:u 13c:l 13d:u 13e:l 13f:u 140:l 141:u 142:l 143:u
144:l 145:u 146:l 147:u 148:l 14a:u 14b:l 14c:u 14d:l 14e:u 14f:l 150:u 151:l 152:u 153:l 154:u
155:l 156:u 157:l 158:u 159:l 15a:u 15b:l 15c:u 15d:l 15e:u 15f:l 160:u 161:l 162:u 163:l 164:u
165:l 166:u 167:l 168:u 169:l 16a:u 16b:l 16c:u 16d:l 16e:u 16f:l 170:u 171:l 172:u 173:l 174:u
175:l 176:u 177:l 178:u 17a:l 17b:u 17c:l 17d:u 17e:l 181:u 183:l 184:u 185:l 186:u 188:l 189:u
18c:l 18e:u 192:l 193:u 195:l 196:u 199:l 19c:u 19e:l 19f:u 1a1:l 1a2:u 1a3:l 1a4:u 1a5:l 1a6:u
1a8:l 1a9:u 1aa:l 1ac:u 1ad:l 1ae:u 1b0:l 1b1:u 1b4:l 1b5:u 1b6:l 1b7:u 1b9:l 1bb:- 1bc:u 1bd:l
1c0:- 1c4:u 1c5:t 1c6:l 1c7:u 1c8:t 1c9:l 1ca:u 1cb:t 1cc:l 1cd:u 1ce:l 1cf:u 1d0:l 1d1:u 1d2:l
1d3:u 1d4:l 1d5:u 1d6:l 1d7:u 1d8:l 1d9:u 1da:l 1db:u 1dc:l 1de:u 1df:l 1e0:u 1e1:l 1e2:u 1e3:l
1e4:u 1e5:l 1e6:u 1e7:l 1e8:u 1e9:l 1ea:u 1eb:l 1ec:u 1ed:l 1ee:u 1ef:l 1f1:u 1f2:t 1f3:l 1f4:u
1f5:l 1f6:u 1f9:l 1fa:u 1fb:l 1fc:u 1fd:l 1fe:u 1ff:l 200:u 201:l 202:u 203:l 204:u 205:l 206:u
207:l 208:u 209:l 20a:u 20b:l 20c:u 20d:l 20e:u 20f:l 210:u 211:l 212:u 213:l 214:u 215:l 216:u
217:l 218:u 219:l 21a:u 21b:l 21c:u 21d:l 21e:u 21f:l 220:u 221:l 222:u 223:l 224:u 225:l 226:u
227:l 228:u 229:l 22a:u 22b:l 22c:u 22d:l 22e:u 22f:l 230:u 231:l 232:u 233:l 23a:u 23c:l 23d:u
23f:l 241:u 242:l 243:u 247:l 248:u 249:l 24a:u 24b:l 24c:u 24d:l 24e:u 24f:l 294:- 295:l 2b0:li
2b9:-i 2c0:li 2c2:-i 2e0:li 2e5:-i 345:li 346:-i 370:u 371:l 372:u 373:l 374:-i 376:u 377:l 378:-
37a:li 37b:l 37e:- 37f:u 380:- 384:-i 386:u 387:-i 388:u 38b:- 38c:u 38d:- 38e:u 390:l 391:u 3a2:-
3a3:u 3ac:l 3cf:u 3d0:l 3d2:u 3d5:l 3d8:u 3d9:l 3da:u 3db:l 3dc:u 3dd:l 3de:u 3df:l 3e0:u 3e1:l
3e2:u 3e3:l 3e4:u 3e5:l 3e6:u 3e7:l 3e8:u 3e9:l 3ea:u 3eb:l 3ec:u 3ed:l 3ee:u 3ef:l 3f4:u 3f5:l
3f6:- 3f7:u 3f8:l 3f9:u 3fb:l 3fd:u 430:l 460:u 461:l 462:u 463:l 464:u 465:l 466:u 467:l 468:u
469:l 46a:u 46b:l 46c:u 46d:l 46e:u 46f:l 470:u 471:l 472:u 473:l 474:u 475:l 476:u 477:l 478:u
479:l 47a:u 47b:l 47c:u 47d:l 47e:u 47f:l 480:u 481:l 482:- 483:-i 48a:u 48b:l 48c:u 48d:l 48e:u
48f:l 490:u 491:l 492:u 493:l 494:u 495:l 496:u 497:l 498:u 499:l 49a:u 49b:l 49c:u 49d:l 49e:u
49f:l 4a0:u 4a1:l 4a2:u 4a3:l 4a4:u 4a5:l 4a6:u 4a7:l 4a8:u 4a9:l 4aa:u 4ab:l 4ac:u 4ad:l 4ae:u
4af:l 4b0:u 4b1:l 4b2:u 4b3:l 4b4:u 4b5:l 4b6:u 4b7:l 4b8:u 4b9:l 4ba:u 4bb:l 4bc:u 4bd:l 4be:u
4bf:l 4c0:u 4c2:l 4c3:u 4c4:l 4c5:u 4c6:l 4c7:u 4c8:l 4c9:u 4ca:l 4cb:u 4cc:l 4cd:u 4ce:l 4d0:u
4d1:l 4d2:u 4d3:l 4d4:u 4d5:l 4d6:u 4d7:l 4d8:u 4d9:l 4da:u 4db:l 4dc:u 4dd:l 4de:u 4df:l 4e0:u
4e1:l 4e2:u 4e3:l 4e4:u 4e5:l 4e6:u 4e7:l 4e8:u 4e9:l 4ea:u 4eb:l 4ec:u 4ed:l 4ee:u 4ef:l 4f0:u
4f1:l 4f2:u 4f3:l 4f4:u 4f5:l 4f6:u 4f7:l 4f8:u 4f9:l 4fa:u 4fb:l 4fc:u 4fd:l 4fe:u 4ff:l 500:u
501:l 502:u 503:l 504:u 505:l 506:u 507:l 508:u 509:l 50a:u 50b:l 50c:u 50d:l 50e:u 50f:l 510:u
511:l 512:u 513:l 514:u 515:l 516:u 517:l 518:u 519:l 51a:u 51b:l 51c:u 51d:l 51e:u 51f:l 520:u
521:l 522:u 523:l 524:u 525:l 526:u 527:l 528:u 529:l 52a:u 52b:l 52c:u 52d:l 52e:u 52f:l 530:-
531:u 557:- 559:-i 55a:- 55f:-i 560:l 589:- 591:-i 5be:- 5bf:-i 5c0:- 5c1:-i 5c3:- 5c4:-i 5c6:-
5c7:-i 5c8:- 5f4:-i 5f5:- 600:-i 606:- 610:-i 61b:- 61c:-i 61d:- 640:-i 641:- 64b:-i 660:- 670:-i
671:- 6d6:-i 6de:- 6df:-i 6e9:- 6ea:-i 6ee:- 70f:-i 710:- 711:-i 712:- 730:-i 74b:- 7a6:-i 7b1:-
7eb:-i 7f6:- 7fa:-i 7fb:- 7fd:-i 7fe:- 816:-i 82e:- 859:-i 85c:- 888:-i 889:- 890:-i 892:- 898:-i
8a0:- 8c9:-i 903:- 93a:-i 93b:- 93c:-i 93d:- 941:-i 949:- 94d:-i 94e:- 951:-i 958:- 962:-i 964:-
971:-i 972:- 981:-i 982:- 9bc:-i 9bd:- 9c1:-i 9c5:- 9cd:-i 9ce:- 9e2:-i 9e4:- 9fe:-i 9ff:- a01:-i
a03:- a3c:-i a3d:- a41:-i a43:- a47:-i a49:- a4b:-i a4e:- a51:-i a52:- a70:-i a72:- a75:-i a76:-
a81:-i a83:- abc:-i abd:- ac1:-i ac6:- ac7:-i ac9:- acd:-i ace:- ae2:-i ae4:- afa:-i b00:- b01:-i
b02:- b3c:-i b3d:- b3f:-i b40:- b41:-i b45:- b4d:-i b4e:- b55:-i b57:- b62:-i b64:- b82:-i b83:-
bc0:-i bc1:- bcd:-i bce:- c00:-i c01:- c04:-i c05:- c3c:-i c3d:- c3e:-i c41:- c46:-i c49:- c4a:-i
c4e:- c55:-i c57:- c62:-i c64:- c81:-i c82:- cbc:-i cbd:- cbf:-i cc0:- cc6:-i cc7:- ccc:-i cce:-
ce2:-i ce4:- d00:-i d02:- d3b:-i d3d:- d41:-i d45:- d4d:-i d4e:- d62:-i d64:- d81:-i d82:- dca:-i
dcb:- dd2:-i dd5:- dd6:-i dd7:- e31:-i e32:- e34:-i e3b:- e46:-i e4f:- eb1:-i eb2:- eb4:-i ebd:-
ec6:-i ec7:- ec8:-i ece:- f18:-i f1a:- f35:-i f36:- f37:-i f38:- f39:-i f3a:- f71:-i f7f:- f80:-i
f85:- f86:-i f88:- f8d:-i f98:- f99:-i fbd:- fc6:-i fc7:- 102d:-i 1031:- 1032:-i 1038:- 1039:-i
103b:- 103d:-i 103f:- 1058:-i 105a:- 105e:-i 1061:- 1071:-i 1075:- 1082:-i 1083:- 1085:-i 1087:-
108d:-i 108e:- 109d:-i 109e:- 10a0:u 10c6:- 10c7:u 10c8:- 10cd:u 10ce:- 10d0:l 10fb:- 10fc:-i 10fd:l
1100:- 135d:-i 1360:- 13a0:u 13f6:- 13f8:l 13fe:- 1712:-i 1715:- 1732:-i 1734:- 1752:-i 1754:-
1772:-i 1774:- 17b4:-i 17b6:- 17b7:-i 17be:- 17c6:-i 17c7:- 17c9:-i 17d4:- 17d7:-i 17d8:- 17dd:-i
17de:- 180b:-i 1810:- 1843:-i 1844:- 1885:-i 1887:- 18a9:-i 18aa:- 1920:-i 1923:- 1927:-i 1929:-
1932:-i 1933:- 1939:-i 193c:- 1a17:-i 1a19:- 1a1b:-i 1a1c:- 1a56:-i 1a57:- 1a58:-i 1a5f:- 1a60:-i
1a61:- 1a62:-i 1a63:- 1a65:-i 1a6d:- 1a73:-i 1a7d:- 1a7f:-i 1a80:- 1aa7:-i 1aa8:- 1ab0:-i 1acf:-
1b00:-i 1b04:- 1b34:-i 1b35:- 1b36:-i 1b3b:- 1b3c:-i 1b3d:- 1b42:-i 1b43:- 1b6b:-i 1b74:- 1b80:-i
1b82:- 1ba2:-i 1ba6:- 1ba8:-i 1baa:- 1bab:-i 1bae:- 1be6:-i 1be7:- 1be8:-i 1bea:- 1bed:-i 1bee:-
1bef:-i 1bf2:- 1c2c:-i 1c34:- 1c36:-i 1c38:- 1c78:-i 1c7e:- 1c80:l 1c89:- 1c90:u 1cbb:- 1cbd:u
1cc0:- 1cd0:-i 1cd3:- 1cd4:-i 1ce1:- 1ce2:-i 1ce9:- 1ced:-i 1cee:- 1cf4:-i 1cf5:- 1cf8:-i 1cfa:-
1d00:l 1d2c:li 1d6b:l 1d78:li 1d79:l 1d9b:li 1dc0:-i 1e00:u 1e01:l 1e02:u 1e03:l 1e04:u 1e05:l
1e06:u 1e07:l 1e08:u 1e09:l 1e0a:u 1e0b:l 1e0c:u 1e0d:l 1e0e:u 1e0f:l 1e10:u 1e11:l 1e12:u 1e13:l
1e14:u 1e15:l 1e16:u 1e17:l 1e18:u 1e19:l 1e1a:u 1e1b:l 1e1c:u 1e1d:l 1e1e:u 1e1f:l 1e20:u 1e21:l
1e22:u 1e23:l 1e24:u 1e25:l 1e26:u 1e27:l 1e28:u 1e29:l 1e2a:u 1e2b:l 1e2c:u 1e2d:l 1e2e:u 1e2f:l
1e30:u 1e31:l 1e32:u 1e33:l 1e34:u 1e35:l 1e36:u 1e37:l 1e38:u 1e39:l 1e3a:u 1e3b:l 1e3c:u 1e3d:l
1e3e:u 1e3f:l 1e40:u 1e41:l 1e42:u 1e43:l 1e44:u 1e45:l 1e46:u 1e47:l 1e48:u 1e49:l 1e4a:u 1e4b:l
1e4c:u 1e4d:l 1e4e:u 1e4f:l 1e50:u 1e51:l 1e52:u 1e53:l 1e54:u 1e55:l 1e56:u 1e57:l 1e58:u 1e59:l
1e5a:u 1e5b:l 1e5c:u 1e5d:l 1e5e:u 1e5f:l 1e60:u 1e61:l 1e62:u 1e63:l 1e64:u 1e65:l 1e66:u 1e67:l
1e68:u 1e69:l 1e6a:u 1e6b:l 1e6c:u 1e6d:l 1e6e:u 1e6f:l 1e70:u 1e71:l 1e72:u 1e73:l 1e74:u 1e75:l
1e76:u 1e77:l 1e78:u 1e79:l 1e7a:u 1e7b:l 1e7c:u 1e7d:l 1e7e:u 1e7f:l 1e80:u 1e81:l 1e82:u 1e83:l
1e84:u 1e85:l 1e86:u 1e87:l 1e88:u 1e89:l 1e8a:u 1e8b:l 1e8c:u 1e8d:l 1e8e:u 1e8f:l 1e90:u 1e91:l
1e92:u 1e93:l 1e94:u 1e95:l 1e9e:u 1e9f:l 1ea0:u 1ea1:l 1ea2:u 1ea3:l 1ea4:u 1ea5:l 1ea6:u 1ea7:l
1ea8:u 1ea9:l 1eaa:u 1eab:l 1eac:u 1ead:l 1eae:u 1eaf:l 1eb0:u 1eb1:l 1eb2:u 1eb3:l 1eb4:u 1eb5:l
1eb6:u 1eb7:l 1eb8:u 1eb9:l 1eba:u 1ebb:l 1ebc:u 1ebd:l 1ebe:u 1ebf:l 1ec0:u 1ec1:l 1ec2:u 1ec3:l
1ec4:u 1ec5:l 1ec6:u 1ec7:l 1ec8:u 1ec9:l 1eca:u 1ecb:l 1ecc:u 1ecd:l 1ece:u 1ecf:l 1ed0:u 1ed1:l
1ed2:u 1ed3:l 1ed4:u 1ed5:l 1ed6:u 1ed7:l 1ed8:u 1ed9:l 1eda:u 1edb:l 1edc:u 1edd:l 1ede:u 1edf:l
1ee0:u 1ee1:l 1ee2:u 1ee3:l 1ee4:u 1ee5:l 1ee6:u 1ee7:l 1ee8:u 1ee9:l 1eea:u 1eeb:l 1eec:u 1eed:l
1eee:u 1eef:l 1ef0:u 1ef1:l 1ef2:u 1ef3:l 1ef4:u 1ef5:l 1ef6:u 1ef7:l 1ef8:u 1ef9:l 1efa:u 1efb:l
1efc:u 1efd:l 1efe:u 1eff:l 1f08:u 1f10:l 1f16:- 1f18:u 1f1e:- 1f20:l 1f28:u 1f30:l 1f38:u 1f40:l
1f46:- 1f48:u 1f4e:- 1f50:l 1f58:- 1f59:u 1f5a:- 1f5b:u 1f5c:- 1f5d:u 1f5e:- 1f5f:u 1f60:l 1f68:u
1f70:l 1f7e:- 1f80:l 1f88:t 1f90:l 1f98:t 1fa0:l 1fa8:t 1fb0:l 1fb5:- 1fb6:l 1fb8:u 1fbc:t 1fbd:-i
1fbe:l 1fbf:-i 1fc2:l 1fc5:- 1fc6:l 1fc8:u 1fcc:t 1fcd:-i 1fd0:l 1fd4:- 1fd6:l 1fd8:u 1fdc:- 1fdd:-i
1fe0:l 1fe8:u 1fed:-i 1ff0:- 1ff2:l 1ff5:- 1ff6:l 1ff8:u 1ffc:t 1ffd:-i 1fff:- 200b:-i 2010:-
2018:-i 201a:- 2024:-i 2025:- 2027:-i 2028:- 202a:-i 202f:- 2060:-i 2065:- 2066:-i 2070:- 2071:li
2072:- 207f:li 2080:- 2090:li 209d:- 20d0:-i 20f1:- 2102:u 2103:- 2107:u 2108:- 210a:l 210b:u 210e:l
2110:u 2113:l 2114:- 2115:u 2116:- 2119:u 211e:- 2124:u 2125:- 2126:u 2127:- 2128:u 2129:- 212a:u
212e:- 212f:l 2130:u 2134:l 2135:- 2139:l 213a:- 213c:l 213e:u 2140:- 2145:u 2146:l 214a:- 214e:l
214f:- 2160:u 2170:l 2180:- 2183:u 2184:l 2185:- 24b6:u 24d0:l 24ea:- 2c00:u 2c30:l 2c60:u 2c61:l
2c62:u 2c65:l 2c67:u 2c68:l 2c69:u 2c6a:l 2c6b:u 2c6c:l 2c6d:u 2c71:l 2c72:u 2c73:l 2c75:u 2c76:l
2c7c:li 2c7e:u 2c81:l 2c82:u 2c83:l 2c84:u 2c85:l 2c86:u 2c87:l 2c88:u 2c89:l 2c8a:u 2c8b:l 2c8c:u
2c8d:l 2c8e:u 2c8f:l 2c90:u 2c91:l 2c92:u 2c93:l 2c94:u 2c95:l 2c96:u 2c97:l 2c98:u 2c99:l 2c9a:u
2c9b:l 2c9c:u 2c9d:l 2c9e:u 2c9f:l 2ca0:u 2ca1:l 2ca2:u 2ca3:l 2ca4:u 2ca5:l 2ca6:u 2ca7:l 2ca8:u
2ca9:l 2caa:u 2cab:l 2cac:u 2cad:l 2cae:u 2caf:l 2cb0:u 2cb1:l 2cb2:u 2cb3:l 2cb4:u 2cb5:l 2cb6:u
2cb7:l 2cb8:u 2cb9:l 2cba:u 2cbb:l 2cbc:u 2cbd:l 2cbe:u 2cbf:l 2cc0:u 2cc1:l 2cc2:u 2cc3:l 2cc4:u
2cc5:l 2cc6:u 2cc7:l 2cc8:u 2cc9:l 2cca:u 2ccb:l 2ccc:u 2ccd:l 2cce:u 2ccf:l 2cd0:u 2cd1:l 2cd2:u
2cd3:l 2cd4:u 2cd5:l 2cd6:u 2cd7:l 2cd8:u 2cd9:l 2cda:u 2cdb:l 2cdc:u 2cdd:l 2cde:u 2cdf:l 2ce0:u
2ce1:l 2ce2:u 2ce3:l 2ce5:- 2ceb:u 2cec:l 2ced:u 2cee:l 2cef:-i 2cf2:u 2cf3:l 2cf4:- 2d00:l 2d26:-
2d27:l 2d28:- 2d2d:l 2d2e:- 2d6f:-i 2d70:- 2d7f:-i 2d80:- 2de0:-i 2e00:- 2e2f:-i 2e30:- 3005:-i
3006:- 302a:-i 302e:- 3031:-i 3036:- 303b:-i 303c:- 3099:-i 309f:- 30fc:-i 30ff:- a015:-i a016:-
a4f8:-i a4fe:- a60c:-i a60d:- a640:u a641:l a642:u a643:l a644:u a645:l a646:u a647:l a648:u a649:l
a64a:u a64b:l a64c:u a64d:l a64e:u a64f:l a650:u a651:l a652:u a653:l a654:u a655:l a656:u a657:l
a658:u a659:l a65a:u a65b:l a65c:u a65d:l a65e:u a65f:l a660:u a661:l a662:u a663:l a664:u a665:l
a666:u a667:l a668:u a669:l a66a:u a66b:l a66c:u a66d:l a66e:- a66f:-i a673:- a674:-i a67e:- a67f:-i
a680:u a681:l a682:u a683:l a684:u a685:l a686:u a687:l a688:u a689:l a68a:u a68b:l a68c:u a68d:l
a68e:u a68f:l a690:u a691:l a692:u a693:l a694:u a695:l a696:u a697:l a698:u a699:l a69a:u a69b:l
a69c:li a69e:-i a6a0:- a6f0:-i a6f2:- a700:-i a722:u a723:l a724:u a725:l a726:u a727:l a728:u
a729:l a72a:u a72b:l a72c:u a72d:l a72e:u a72f:l a732:u a733:l a734:u a735:l a736:u a737:l a738:u
a739:l a73a:u a73b:l a73c:u a73d:l a73e:u a73f:l a740:u a741:l a742:u a743:l a744:u a745:l a746:u
a747:l a748:u a749:l a74a:u a74b:l a74c:u a74d:l a74e:u a74f:l a750:u a751:l a752:u a753:l a754:u
a755:l a756:u a757:l a758:u a759:l a75a:u a75b:l a75c:u a75d:l a75e:u a75f:l a760:u a761:l a762:u
a763:l a764:u a765:l a766:u a767:l a768:u a769:l a76a:u a76b:l a76c:u a76d:l a76e:u a76f:l a770:li
a771:l a779:u a77a:l a77b:u a77c:l a77d:u a77f:l a780:u a781:l a782:u a783:l a784:u a785:l a786:u
a787:l a788:-i a78b:u a78c:l a78d:u a78e:l a78f:- a790:u a791:l a792:u a793:l a796:u a797:l a798:u
a799:l a79a:u a79b:l a79c:u a79d:l a79e:u a79f:l a7a0:u a7a1:l a7a2:u a7a3:l a7a4:u a7a5:l a7a6:u
a7a7:l a7a8:u a7a9:l a7aa:u a7af:l a7b0:u a7b5:l a7b6:u a7b7:l a7b8:u a7b9:l a7ba:u a7bb:l a7bc:u
a7bd:l a7be:u a7bf:l a7c0:u a7c1:l a7c2:u a7c3:l a7c4:u a7c8:l a7c9:u a7ca:l a7cb:- a7d0:u a7d1:l
a7d2:- a7d3:l a7d4:- a7d5:l a7d6:u a7d7:l a7d8:u a7d9:l a7da:- a7f2:-i a7f5:u a7f6:l a7f7:- a7f8:li
a7fa:l a7fb:- a802:-i a803:- a806:-i a807:- a80b:-i a80c:- a825:-i a827:- a82c:-i a82d:- a8c4:-i
a8c6:- a8e0:-i a8f2:- a8ff:-i a900:- a926:-i a92e:- a947:-i a952:- a980:-i a983:- a9b3:-i a9b4:-
a9b6:-i a9ba:- a9bc:-i a9be:- a9cf:-i a9d0:- a9e5:-i a9e7:- aa29:-i aa2f:- aa31:-i aa33:- aa35:-i
aa37:- aa43:-i aa44:- aa4c:-i aa4d:- aa70:-i aa71:- aa7c:-i aa7d:- aab0:-i aab1:- aab2:-i aab5:-
aab7:-i aab9:- aabe:-i aac0:- aac1:-i aac2:- aadd:-i aade:- aaec:-i aaee:- aaf3:-i aaf5:- aaf6:-i
aaf7:- ab30:l ab5b:-i ab5c:li ab60:l ab69:-i ab6c:- ab70:l abc0:- abe5:-i abe6:- abe8:-i abe9:-
abed:-i abee:- fb00:l fb07:- fb13:l fb18:- fb1e:-i fb1f:- fbb2:-i fbc3:- fe00:-i fe10:- fe13:-i
fe14:- fe20:-i fe30:- fe52:-i fe53:- fe55:-i fe56:- feff:-i ff00:- ff07:-i ff08:- ff0e:-i ff0f:-
ff1a:-i ff1b:- ff21:u ff3b:- ff3e:-i ff3f:- ff40:-i ff41:l ff5b:- ff70:-i ff71:- ff9e:-i ffa0:-
ffe3:-i ffe4:- fff9:-i fffc:- 101fd:-i 101fe:- 102e0:-i 102e1:- 10376:-i 1037b:- 10400:u 10428:l
10450:- 104b0:u 104d4:- 104d8:l 104fc:- 10570:u 1057b:- 1057c:u 1058b:- 1058c:u 10593:- 10594:u
10596:- 10597:l 105a2:- 105a3:l 105b2:- 105b3:l 105ba:- 105bb:l 105bd:- 10780:li 10781:-i 10783:li
10786:- 10787:li 107b1:- 107b2:li 107bb:- 10a01:-i 10a04:- 10a05:-i 10a07:- 10a0c:-i 10a10:-
10a38:-i 10a3b:- 10a3f:-i 10a40:- 10ae5:-i 10ae7:- 10c80:u 10cb3:- 10cc0:l 10cf3:- 10d24:-i 10d28:-
10eab:-i 10ead:- 10f46:-i 10f51:- 10f82:-i 10f86:- 11001:-i 11002:- 11038:-i 11047:- 11070:-i
11071:- 11073:-i 11075:- 1107f:-i 11082:- 110b3:-i 110b7:- 110b9:-i 110bb:- 110bd:-i 110be:-
110c2:-i 110c3:- 110cd:-i 110ce:- 11100:-i 11103:- 11127:-i 1112c:- 1112d:-i 11135:- 11173:-i
11174:- 11180:-i 11182:- 111b6:-i 111bf:- 111c9:-i 111cd:- 111cf:-i 111d0:- 1122f:-i 11232:-
11234:-i 11235:- 11236:-i 11238:- 1123e:-i 1123f:- 112df:-i 112e0:- 112e3:-i 112eb:- 11300:-i
11302:- 1133b:-i 1133d:- 11340:-i 11341:- 11366:-i 1136d:- 11370:-i 11375:- 11438:-i 11440:-
11442:-i 11445:- 11446:-i 11447:- 1145e:-i 1145f:- 114b3:-i 114b9:- 114ba:-i 114bb:- 114bf:-i
114c1:- 114c2:-i 114c4:- 115b2:-i 115b6:- 115bc:-i 115be:- 115bf:-i 115c1:- 115dc:-i 115de:-
11633:-i 1163b:- 1163d:-i 1163e:- 1163f:-i 11641:- 116ab:-i 116ac:- 116ad:-i 116ae:- 116b0:-i
116b6:- 116b7:-i 116b8:- 1171d:-i 11720:- 11722:-i 11726:- 11727:-i 1172c:- 1182f:-i 11838:-
11839:-i 1183b:- 118a0:u 118c0:l 118e0:- 1193b:-i 1193d:- 1193e:-i 1193f:- 11943:-i 11944:- 119d4:-i
119d8:- 119da:-i 119dc:- 119e0:-i 119e1:- 11a01:-i 11a0b:- 11a33:-i 11a39:- 11a3b:-i 11a3f:-
11a47:-i 11a48:- 11a51:-i 11a57:- 11a59:-i 11a5c:- 11a8a:-i 11a97:- 11a98:-i 11a9a:- 11c30:-i
11c37:- 11c38:-i 11c3e:- 11c3f:-i 11c40:- 11c92:-i 11ca8:- 11caa:-i 11cb1:- 11cb2:-i 11cb4:-
11cb5:-i 11cb7:- 11d31:-i 11d37:- 11d3a:-i 11d3b:- 11d3c:-i 11d3e:- 11d3f:-i 11d46:- 11d47:-i
11d48:- 11d90:-i 11d92:- 11d95:-i 11d96:- 11d97:-i 11d98:- 11ef3:-i 11ef5:- 13430:-i 13439:-
16af0:-i 16af5:- 16b30:-i 16b37:- 16b40:-i 16b44:- 16e40:u 16e60:l 16e80:- 16f4f:-i 16f50:- 16f8f:-i
16fa0:- 16fe0:-i 16fe2:- 16fe3:-i 16fe5:- 1aff0:-i 1aff4:- 1aff5:-i 1affc:- 1affd:-i 1afff:-
1bc9d:-i 1bc9f:- 1bca0:-i 1bca4:- 1cf00:-i 1cf2e:- 1cf30:-i 1cf47:- 1d167:-i 1d16a:- 1d173:-i
1d183:- 1d185:-i 1d18c:- 1d1aa:-i 1d1ae:- 1d242:-i 1d245:- 1d400:u 1d41a:l 1d434:u 1d44e:l 1d455:-
1d456:l 1d468:u 1d482:l 1d49c:u 1d49d:- 1d49e:u 1d4a0:- 1d4a2:u 1d4a3:- 1d4a5:u 1d4a7:- 1d4a9:u
1d4ad:- 1d4ae:u 1d4b6:l 1d4ba:- 1d4bb:l 1d4bc:- 1d4bd:l 1d4c4:- 1d4c5:l 1d4d0:u 1d4ea:l 1d504:u
1d506:- 1d507:u 1d50b:- 1d50d:u 1d515:- 1d516:u 1d51d:- 1d51e:l 1d538:u 1d53a:- 1d53b:u 1d53f:-
1d540:u 1d545:- 1d546:u 1d547:- 1d54a:u 1d551:- 1d552:l 1d56c:u 1d586:l 1d5a0:u 1d5ba:l 1d5d4:u
1d5ee:l 1d608:u 1d622:l 1d63c:u 1d656:l 1d670:u 1d68a:l 1d6a6:- 1d6a8:u 1d6c1:- 1d6c2:l 1d6db:-
1d6dc:l 1d6e2:u 1d6fb:- 1d6fc:l 1d715:- 1d716:l 1d71c:u 1d735:- 1d736:l 1d74f:- 1d750:l 1d756:u
1d76f:- 1d770:l 1d789:- 1d78a:l 1d790:u 1d7a9:- 1d7aa:l 1d7c3:- 1d7c4:l 1d7ca:u 1d7cb:l 1d7cc:-
1da00:-i 1da37:- 1da3b:-i 1da6d:- 1da75:-i 1da76:- 1da84:-i 1da85:- 1da9b:-i 1daa0:- 1daa1:-i
1dab0:- 1df00:l 1df0a:- 1df0b:l 1df1f:- 1e000:-i 1e007:- 1e008:-i 1e019:- 1e01b:-i 1e022:- 1e023:-i
1e025:- 1e026:-i 1e02b:- 1e130:-i 1e13e:- 1e2ae:-i 1e2af:- 1e2ec:-i 1e2f0:- 1e8d0:-i 1e8d7:- 1e900:u
1e922:l 1e944:-i 1e94c:- 1f130:u 1f14a:- 1f150:u 1f16a:- 1f170:u 1f18a:- 1f3fb:-i 1f400:- e0001:-i
e0002:- e0020:-i e0080:- e0100:-i e01f0:-
"""
"""Runs of upper, lower, title or no case; i if case-ignorable."""

NUMBERS: Final = """
0:0 30:1 3a:0 b2:1 b4:0 b9:1 ba:0 bc:1 bf:0 660:1 66a:0 6f0:1 6fa:0 7c0:1 7ca:0 966:1 970:0 9e6:1
9f0:0 9f4:1 9fa:0 a66:1 a70:0 ae6:1 af0:0 b66:1 b70:0 b72:1 b78:0 be6:1 bf3:0 c66:1 c70:0 c78:1
c7f:0 ce6:1 cf0:0 d58:1 d5f:0 d66:1 d79:0 de6:1 df0:0 e50:1 e5a:0 ed0:1 eda:0 f20:1 f34:0 1040:1
104a:0 1090:1 109a:0 1369:1 137d:0 16ee:1 16f1:0 17e0:1 17ea:0 17f0:1 17fa:0 1810:1 181a:0 1946:1
1950:0 19d0:1 19db:0 1a80:1 1a8a:0 1a90:1 1a9a:0 1b50:1 1b5a:0 1bb0:1 1bba:0 1c40:1 1c4a:0 1c50:1
1c5a:0 2070:1 2071:0 2074:1 207a:0 2080:1 208a:0 2150:1 2183:0 2185:1 218a:0 2460:1 249c:0 24ea:1
2500:0 2776:1 2794:0 2cfd:1 2cfe:0 3007:1 3008:0 3021:1 302a:0 3038:1 303b:0 3192:1 3196:0 3220:1
322a:0 3248:1 3250:0 3251:1 3260:0 3280:1 328a:0 32b1:1 32c0:0 a620:1 a62a:0 a6e6:1 a6f0:0 a830:1
a836:0 a8d0:1 a8da:0 a900:1 a90a:0 a9d0:1 a9da:0 a9f0:1 a9fa:0 aa50:1 aa5a:0 abf0:1 abfa:0 ff10:1
ff1a:0 10107:1 10134:0 10140:1 10179:0 1018a:1 1018c:0 102e1:1 102fc:0 10320:1 10324:0 10341:1
10342:0 1034a:1 1034b:0 103d1:1 103d6:0 104a0:1 104aa:0 10858:1 10860:0 10879:1 10880:0 108a7:1
108b0:0 108fb:1 10900:0 10916:1 1091c:0 109bc:1 109be:0 109c0:1 109d0:0 109d2:1 10a00:0 10a40:1
10a49:0 10a7d:1 10a7f:0 10a9d:1 10aa0:0 10aeb:1 10af0:0 10b58:1 10b60:0 10b78:1 10b80:0 10ba9:1
10bb0:0 10cfa:1 10d00:0 10d30:1 10d3a:0 10e60:1 10e7f:0 10f1d:1 10f27:0 10f51:1 10f55:0 10fc5:1
10fcc:0 11052:1 11070:0 110f0:1 110fa:0 11136:1 11140:0 111d0:1 111da:0 111e1:1 111f5:0 112f0:1
112fa:0 11450:1 1145a:0 114d0:1 114da:0 11650:1 1165a:0 116c0:1 116ca:0 11730:1 1173c:0 118e0:1
118f3:0 11950:1 1195a:0 11c50:1 11c6d:0 11d50:1 11d5a:0 11da0:1 11daa:0 11fc0:1 11fd5:0 12400:1
1246f:0 16a60:1 16a6a:0 16ac0:1 16aca:0 16b50:1 16b5a:0 16b5b:1 16b62:0 16e80:1 16e97:0 1d2e0:1
1d2f4:0 1d360:1 1d379:0 1d7ce:1 1d800:0 1e140:1 1e14a:0 1e2f0:1 1e2fa:0 1e8c7:1 1e8d0:0 1e950:1
1e95a:0 1ec71:1 1ecac:0 1ecad:1 1ecb0:0 1ecb1:1 1ecb5:0 1ed01:1 1ed2e:0 1ed2f:1 1ed3e:0 1f100:1
1f10d:0 1fbf0:1 1fbfa:0
"""
"""Runs: 1 for what is no letter, but has a numeric value."""

LOWER: Final = """
41:61 42:62 43:63 44:64 45:65 46:66 47:67 48:68 49:69 4a:6a 4b:6b 4c:6c 4d:6d 4e:6e 4f:6f 50:70
51:71 52:72 53:73 54:74 55:75 56:76 57:77 58:78 59:79 5a:7a c0:e0 c1:e1 c2:e2 c3:e3 c4:e4 c5:e5
c6:e6 c7:e7 c8:e8 c9:e9 ca:ea cb:eb cc:ec cd:ed ce:ee cf:ef d0:f0 d1:f1 d2:f2 d3:f3 d4:f4 d5:f5
d6:f6 d8:f8 d9:f9 da:fa db:fb dc:fc dd:fd de:fe 100:101 102:103 104:105 106:107 108:109 10a:10b
10c:10d 10e:10f 110:111 112:113 114:115 116:117 118:119 11a:11b 11c:11d 11e:11f 120:121 122:123
124:125 126:127 128:129 12a:12b 12c:12d 12e:12f 130:69+307 132:133 134:135 136:137 139:13a 13b:13c
13d:13e 13f:140 141:142 143:144 145:146 147:148 14a:14b 14c:14d 14e:14f 150:151 152:153 154:155
156:157 158:159 15a:15b 15c:15d 15e:15f 160:161 162:163 164:165 166:167 168:169 16a:16b 16c:16d
16e:16f 170:171 172:173 174:175 176:177 178:ff 179:17a 17b:17c 17d:17e 181:253 182:183 184:185
186:254 187:188 189:256 18a:257 18b:18c 18e:1dd 18f:259 190:25b 191:192 193:260 194:263 196:269
197:268 198:199 19c:26f 19d:272 19f:275 1a0:1a1 1a2:1a3 1a4:1a5 1a6:280 1a7:1a8 1a9:283 1ac:1ad
1ae:288 1af:1b0 1b1:28a 1b2:28b 1b3:1b4 1b5:1b6 1b7:292 1b8:1b9 1bc:1bd 1c4:1c6 1c5:1c6 1c7:1c9
1c8:1c9 1ca:1cc 1cb:1cc 1cd:1ce 1cf:1d0 1d1:1d2 1d3:1d4 1d5:1d6 1d7:1d8 1d9:1da 1db:1dc 1de:1df
1e0:1e1 1e2:1e3 1e4:1e5 1e6:1e7 1e8:1e9 1ea:1eb 1ec:1ed 1ee:1ef 1f1:1f3 1f2:1f3 1f4:1f5 1f6:195
1f7:1bf 1f8:1f9 1fa:1fb 1fc:1fd 1fe:1ff 200:201 202:203 204:205 206:207 208:209 20a:20b 20c:20d
20e:20f 210:211 212:213 214:215 216:217 218:219 21a:21b 21c:21d 21e:21f 220:19e 222:223 224:225
226:227 228:229 22a:22b 22c:22d 22e:22f 230:231 232:233 23a:2c65 23b:23c 23d:19a 23e:2c66 241:242
243:180 244:289 245:28c 246:247 248:249 24a:24b 24c:24d 24e:24f 370:371 372:373 376:377 37f:3f3
386:3ac 388:3ad 389:3ae 38a:3af 38c:3cc 38e:3cd 38f:3ce 391:3b1 392:3b2 393:3b3 394:3b4 395:3b5
396:3b6 397:3b7 398:3b8 399:3b9 39a:3ba 39b:3bb 39c:3bc 39d:3bd 39e:3be 39f:3bf 3a0:3c0 3a1:3c1
3a3:3c3 3a4:3c4 3a5:3c5 3a6:3c6 3a7:3c7 3a8:3c8 3a9:3c9 3aa:3ca 3ab:3cb 3cf:3d7 3d8:3d9 3da:3db
3dc:3dd 3de:3df 3e0:3e1 3e2:3e3 3e4:3e5 3e6:3e7 3e8:3e9 3ea:3eb 3ec:3ed 3ee:3ef 3f4:3b8 3f7:3f8
3f9:3f2 3fa:3fb 3fd:37b 3fe:37c 3ff:37d 400:450 401:451 402:452 403:453 404:454 405:455 406:456
407:457 408:458 409:459 40a:45a 40b:45b 40c:45c 40d:45d 40e:45e 40f:45f 410:430 411:431 412:432
413:433 414:434 415:435 416:436 417:437 418:438 419:439 41a:43a 41b:43b 41c:43c 41d:43d 41e:43e
41f:43f 420:440 421:441 422:442 423:443 424:444 425:445 426:446 427:447 428:448 429:449 42a:44a
42b:44b 42c:44c 42d:44d 42e:44e 42f:44f 460:461 462:463 464:465 466:467 468:469 46a:46b 46c:46d
46e:46f 470:471 472:473 474:475 476:477 478:479 47a:47b 47c:47d 47e:47f 480:481 48a:48b 48c:48d
48e:48f 490:491 492:493 494:495 496:497 498:499 49a:49b 49c:49d 49e:49f 4a0:4a1 4a2:4a3 4a4:4a5
4a6:4a7 4a8:4a9 4aa:4ab 4ac:4ad 4ae:4af 4b0:4b1 4b2:4b3 4b4:4b5 4b6:4b7 4b8:4b9 4ba:4bb 4bc:4bd
4be:4bf 4c0:4cf 4c1:4c2 4c3:4c4 4c5:4c6 4c7:4c8 4c9:4ca 4cb:4cc 4cd:4ce 4d0:4d1 4d2:4d3 4d4:4d5
4d6:4d7 4d8:4d9 4da:4db 4dc:4dd 4de:4df 4e0:4e1 4e2:4e3 4e4:4e5 4e6:4e7 4e8:4e9 4ea:4eb 4ec:4ed
4ee:4ef 4f0:4f1 4f2:4f3 4f4:4f5 4f6:4f7 4f8:4f9 4fa:4fb 4fc:4fd 4fe:4ff 500:501 502:503 504:505
506:507 508:509 50a:50b 50c:50d 50e:50f 510:511 512:513 514:515 516:517 518:519 51a:51b 51c:51d
51e:51f 520:521 522:523 524:525 526:527 528:529 52a:52b 52c:52d 52e:52f 531:561 532:562 533:563
534:564 535:565 536:566 537:567 538:568 539:569 53a:56a 53b:56b 53c:56c 53d:56d 53e:56e 53f:56f
540:570 541:571 542:572 543:573 544:574 545:575 546:576 547:577 548:578 549:579 54a:57a 54b:57b
54c:57c 54d:57d 54e:57e 54f:57f 550:580 551:581 552:582 553:583 554:584 555:585 556:586 10a0:2d00
10a1:2d01 10a2:2d02 10a3:2d03 10a4:2d04 10a5:2d05 10a6:2d06 10a7:2d07 10a8:2d08 10a9:2d09 10aa:2d0a
10ab:2d0b 10ac:2d0c 10ad:2d0d 10ae:2d0e 10af:2d0f 10b0:2d10 10b1:2d11 10b2:2d12 10b3:2d13 10b4:2d14
10b5:2d15 10b6:2d16 10b7:2d17 10b8:2d18 10b9:2d19 10ba:2d1a 10bb:2d1b 10bc:2d1c 10bd:2d1d 10be:2d1e
10bf:2d1f 10c0:2d20 10c1:2d21 10c2:2d22 10c3:2d23 10c4:2d24 10c5:2d25 10c7:2d27 10cd:2d2d 13a0:ab70
13a1:ab71 13a2:ab72 13a3:ab73 13a4:ab74 13a5:ab75 13a6:ab76 13a7:ab77 13a8:ab78 13a9:ab79 13aa:ab7a
13ab:ab7b 13ac:ab7c 13ad:ab7d 13ae:ab7e 13af:ab7f 13b0:ab80 13b1:ab81 13b2:ab82 13b3:ab83 13b4:ab84
13b5:ab85 13b6:ab86 13b7:ab87 13b8:ab88 13b9:ab89 13ba:ab8a 13bb:ab8b 13bc:ab8c 13bd:ab8d 13be:ab8e
13bf:ab8f 13c0:ab90 13c1:ab91 13c2:ab92 13c3:ab93 13c4:ab94 13c5:ab95 13c6:ab96 13c7:ab97 13c8:ab98
13c9:ab99 13ca:ab9a 13cb:ab9b 13cc:ab9c 13cd:ab9d 13ce:ab9e 13cf:ab9f 13d0:aba0 13d1:aba1 13d2:aba2
13d3:aba3 13d4:aba4 13d5:aba5 13d6:aba6 13d7:aba7 13d8:aba8 13d9:aba9 13da:abaa 13db:abab 13dc:abac
13dd:abad 13de:abae 13df:abaf 13e0:abb0 13e1:abb1 13e2:abb2 13e3:abb3 13e4:abb4 13e5:abb5 13e6:abb6
13e7:abb7 13e8:abb8 13e9:abb9 13ea:abba 13eb:abbb 13ec:abbc 13ed:abbd 13ee:abbe 13ef:abbf 13f0:13f8
13f1:13f9 13f2:13fa 13f3:13fb 13f4:13fc 13f5:13fd 1c90:10d0 1c91:10d1 1c92:10d2 1c93:10d3 1c94:10d4
1c95:10d5 1c96:10d6 1c97:10d7 1c98:10d8 1c99:10d9 1c9a:10da 1c9b:10db 1c9c:10dc 1c9d:10dd 1c9e:10de
1c9f:10df 1ca0:10e0 1ca1:10e1 1ca2:10e2 1ca3:10e3 1ca4:10e4 1ca5:10e5 1ca6:10e6 1ca7:10e7 1ca8:10e8
1ca9:10e9 1caa:10ea 1cab:10eb 1cac:10ec 1cad:10ed 1cae:10ee 1caf:10ef 1cb0:10f0 1cb1:10f1 1cb2:10f2
1cb3:10f3 1cb4:10f4 1cb5:10f5 1cb6:10f6 1cb7:10f7 1cb8:10f8 1cb9:10f9 1cba:10fa 1cbd:10fd 1cbe:10fe
1cbf:10ff 1e00:1e01 1e02:1e03 1e04:1e05 1e06:1e07 1e08:1e09 1e0a:1e0b 1e0c:1e0d 1e0e:1e0f 1e10:1e11
1e12:1e13 1e14:1e15 1e16:1e17 1e18:1e19 1e1a:1e1b 1e1c:1e1d 1e1e:1e1f 1e20:1e21 1e22:1e23 1e24:1e25
1e26:1e27 1e28:1e29 1e2a:1e2b 1e2c:1e2d 1e2e:1e2f 1e30:1e31 1e32:1e33 1e34:1e35 1e36:1e37 1e38:1e39
1e3a:1e3b 1e3c:1e3d 1e3e:1e3f 1e40:1e41 1e42:1e43 1e44:1e45 1e46:1e47 1e48:1e49 1e4a:1e4b 1e4c:1e4d
1e4e:1e4f 1e50:1e51 1e52:1e53 1e54:1e55 1e56:1e57 1e58:1e59 1e5a:1e5b 1e5c:1e5d 1e5e:1e5f 1e60:1e61
1e62:1e63 1e64:1e65 1e66:1e67 1e68:1e69 1e6a:1e6b 1e6c:1e6d 1e6e:1e6f 1e70:1e71 1e72:1e73 1e74:1e75
1e76:1e77 1e78:1e79 1e7a:1e7b 1e7c:1e7d 1e7e:1e7f 1e80:1e81 1e82:1e83 1e84:1e85 1e86:1e87 1e88:1e89
1e8a:1e8b 1e8c:1e8d 1e8e:1e8f 1e90:1e91 1e92:1e93 1e94:1e95 1e9e:df 1ea0:1ea1 1ea2:1ea3 1ea4:1ea5
1ea6:1ea7 1ea8:1ea9 1eaa:1eab 1eac:1ead 1eae:1eaf 1eb0:1eb1 1eb2:1eb3 1eb4:1eb5 1eb6:1eb7 1eb8:1eb9
1eba:1ebb 1ebc:1ebd 1ebe:1ebf 1ec0:1ec1 1ec2:1ec3 1ec4:1ec5 1ec6:1ec7 1ec8:1ec9 1eca:1ecb 1ecc:1ecd
1ece:1ecf 1ed0:1ed1 1ed2:1ed3 1ed4:1ed5 1ed6:1ed7 1ed8:1ed9 1eda:1edb 1edc:1edd 1ede:1edf 1ee0:1ee1
1ee2:1ee3 1ee4:1ee5 1ee6:1ee7 1ee8:1ee9 1eea:1eeb 1eec:1eed 1eee:1eef 1ef0:1ef1 1ef2:1ef3 1ef4:1ef5
1ef6:1ef7 1ef8:1ef9 1efa:1efb 1efc:1efd 1efe:1eff 1f08:1f00 1f09:1f01 1f0a:1f02 1f0b:1f03 1f0c:1f04
1f0d:1f05 1f0e:1f06 1f0f:1f07 1f18:1f10 1f19:1f11 1f1a:1f12 1f1b:1f13 1f1c:1f14 1f1d:1f15 1f28:1f20
1f29:1f21 1f2a:1f22 1f2b:1f23 1f2c:1f24 1f2d:1f25 1f2e:1f26 1f2f:1f27 1f38:1f30 1f39:1f31 1f3a:1f32
1f3b:1f33 1f3c:1f34 1f3d:1f35 1f3e:1f36 1f3f:1f37 1f48:1f40 1f49:1f41 1f4a:1f42 1f4b:1f43 1f4c:1f44
1f4d:1f45 1f59:1f51 1f5b:1f53 1f5d:1f55 1f5f:1f57 1f68:1f60 1f69:1f61 1f6a:1f62 1f6b:1f63 1f6c:1f64
1f6d:1f65 1f6e:1f66 1f6f:1f67 1f88:1f80 1f89:1f81 1f8a:1f82 1f8b:1f83 1f8c:1f84 1f8d:1f85 1f8e:1f86
1f8f:1f87 1f98:1f90 1f99:1f91 1f9a:1f92 1f9b:1f93 1f9c:1f94 1f9d:1f95 1f9e:1f96 1f9f:1f97 1fa8:1fa0
1fa9:1fa1 1faa:1fa2 1fab:1fa3 1fac:1fa4 1fad:1fa5 1fae:1fa6 1faf:1fa7 1fb8:1fb0 1fb9:1fb1 1fba:1f70
1fbb:1f71 1fbc:1fb3 1fc8:1f72 1fc9:1f73 1fca:1f74 1fcb:1f75 1fcc:1fc3 1fd8:1fd0 1fd9:1fd1 1fda:1f76
1fdb:1f77 1fe8:1fe0 1fe9:1fe1 1fea:1f7a 1feb:1f7b 1fec:1fe5 1ff8:1f78 1ff9:1f79 1ffa:1f7c 1ffb:1f7d
1ffc:1ff3 2126:3c9 212a:6b 212b:e5 2132:214e 2160:2170 2161:2171 2162:2172 2163:2173 2164:2174
2165:2175 2166:2176 2167:2177 2168:2178 2169:2179 216a:217a 216b:217b 216c:217c 216d:217d 216e:217e
216f:217f 2183:2184 24b6:24d0 24b7:24d1 24b8:24d2 24b9:24d3 24ba:24d4 24bb:24d5 24bc:24d6 24bd:24d7
24be:24d8 24bf:24d9 24c0:24da 24c1:24db 24c2:24dc 24c3:24dd 24c4:24de 24c5:24df 24c6:24e0 24c7:24e1
24c8:24e2 24c9:24e3 24ca:24e4 24cb:24e5 24cc:24e6 24cd:24e7 24ce:24e8 24cf:24e9 2c00:2c30 2c01:2c31
2c02:2c32 2c03:2c33 2c04:2c34 2c05:2c35 2c06:2c36 2c07:2c37 2c08:2c38 2c09:2c39 2c0a:2c3a 2c0b:2c3b
2c0c:2c3c 2c0d:2c3d 2c0e:2c3e 2c0f:2c3f 2c10:2c40 2c11:2c41 2c12:2c42 2c13:2c43 2c14:2c44 2c15:2c45
2c16:2c46 2c17:2c47 2c18:2c48 2c19:2c49 2c1a:2c4a 2c1b:2c4b 2c1c:2c4c 2c1d:2c4d 2c1e:2c4e 2c1f:2c4f
2c20:2c50 2c21:2c51 2c22:2c52 2c23:2c53 2c24:2c54 2c25:2c55 2c26:2c56 2c27:2c57 2c28:2c58 2c29:2c59
2c2a:2c5a 2c2b:2c5b 2c2c:2c5c 2c2d:2c5d 2c2e:2c5e 2c2f:2c5f 2c60:2c61 2c62:26b 2c63:1d7d 2c64:27d
2c67:2c68 2c69:2c6a 2c6b:2c6c 2c6d:251 2c6e:271 2c6f:250 2c70:252 2c72:2c73 2c75:2c76 2c7e:23f
2c7f:240 2c80:2c81 2c82:2c83 2c84:2c85 2c86:2c87 2c88:2c89 2c8a:2c8b 2c8c:2c8d 2c8e:2c8f 2c90:2c91
2c92:2c93 2c94:2c95 2c96:2c97 2c98:2c99 2c9a:2c9b 2c9c:2c9d 2c9e:2c9f 2ca0:2ca1 2ca2:2ca3 2ca4:2ca5
2ca6:2ca7 2ca8:2ca9 2caa:2cab 2cac:2cad 2cae:2caf 2cb0:2cb1 2cb2:2cb3 2cb4:2cb5 2cb6:2cb7 2cb8:2cb9
2cba:2cbb 2cbc:2cbd 2cbe:2cbf 2cc0:2cc1 2cc2:2cc3 2cc4:2cc5 2cc6:2cc7 2cc8:2cc9 2cca:2ccb 2ccc:2ccd
2cce:2ccf 2cd0:2cd1 2cd2:2cd3 2cd4:2cd5 2cd6:2cd7 2cd8:2cd9 2cda:2cdb 2cdc:2cdd 2cde:2cdf 2ce0:2ce1
2ce2:2ce3 2ceb:2cec 2ced:2cee 2cf2:2cf3 a640:a641 a642:a643 a644:a645 a646:a647 a648:a649 a64a:a64b
a64c:a64d a64e:a64f a650:a651 a652:a653 a654:a655 a656:a657 a658:a659 a65a:a65b a65c:a65d a65e:a65f
a660:a661 a662:a663 a664:a665 a666:a667 a668:a669 a66a:a66b a66c:a66d a680:a681 a682:a683 a684:a685
a686:a687 a688:a689 a68a:a68b a68c:a68d a68e:a68f a690:a691 a692:a693 a694:a695 a696:a697 a698:a699
a69a:a69b a722:a723 a724:a725 a726:a727 a728:a729 a72a:a72b a72c:a72d a72e:a72f a732:a733 a734:a735
a736:a737 a738:a739 a73a:a73b a73c:a73d a73e:a73f a740:a741 a742:a743 a744:a745 a746:a747 a748:a749
a74a:a74b a74c:a74d a74e:a74f a750:a751 a752:a753 a754:a755 a756:a757 a758:a759 a75a:a75b a75c:a75d
a75e:a75f a760:a761 a762:a763 a764:a765 a766:a767 a768:a769 a76a:a76b a76c:a76d a76e:a76f a779:a77a
a77b:a77c a77d:1d79 a77e:a77f a780:a781 a782:a783 a784:a785 a786:a787 a78b:a78c a78d:265 a790:a791
a792:a793 a796:a797 a798:a799 a79a:a79b a79c:a79d a79e:a79f a7a0:a7a1 a7a2:a7a3 a7a4:a7a5 a7a6:a7a7
a7a8:a7a9 a7aa:266 a7ab:25c a7ac:261 a7ad:26c a7ae:26a a7b0:29e a7b1:287 a7b2:29d a7b3:ab53
a7b4:a7b5 a7b6:a7b7 a7b8:a7b9 a7ba:a7bb a7bc:a7bd a7be:a7bf a7c0:a7c1 a7c2:a7c3 a7c4:a794 a7c5:282
a7c6:1d8e a7c7:a7c8 a7c9:a7ca a7d0:a7d1 a7d6:a7d7 a7d8:a7d9 a7f5:a7f6 ff21:ff41 ff22:ff42 ff23:ff43
ff24:ff44 ff25:ff45 ff26:ff46 ff27:ff47 ff28:ff48 ff29:ff49 ff2a:ff4a ff2b:ff4b ff2c:ff4c ff2d:ff4d
ff2e:ff4e ff2f:ff4f ff30:ff50 ff31:ff51 ff32:ff52 ff33:ff53 ff34:ff54 ff35:ff55 ff36:ff56 ff37:ff57
ff38:ff58 ff39:ff59 ff3a:ff5a 10400:10428 10401:10429 10402:1042a 10403:1042b 10404:1042c
10405:1042d 10406:1042e 10407:1042f 10408:10430 10409:10431 1040a:10432 1040b:10433 1040c:10434
1040d:10435 1040e:10436 1040f:10437 10410:10438 10411:10439 10412:1043a 10413:1043b 10414:1043c
10415:1043d 10416:1043e 10417:1043f 10418:10440 10419:10441 1041a:10442 1041b:10443 1041c:10444
1041d:10445 1041e:10446 1041f:10447 10420:10448 10421:10449 10422:1044a 10423:1044b 10424:1044c
10425:1044d 10426:1044e 10427:1044f 104b0:104d8 104b1:104d9 104b2:104da 104b3:104db 104b4:104dc
104b5:104dd 104b6:104de 104b7:104df 104b8:104e0 104b9:104e1 104ba:104e2 104bb:104e3 104bc:104e4
104bd:104e5 104be:104e6 104bf:104e7 104c0:104e8 104c1:104e9 104c2:104ea 104c3:104eb 104c4:104ec
104c5:104ed 104c6:104ee 104c7:104ef 104c8:104f0 104c9:104f1 104ca:104f2 104cb:104f3 104cc:104f4
104cd:104f5 104ce:104f6 104cf:104f7 104d0:104f8 104d1:104f9 104d2:104fa 104d3:104fb 10570:10597
10571:10598 10572:10599 10573:1059a 10574:1059b 10575:1059c 10576:1059d 10577:1059e 10578:1059f
10579:105a0 1057a:105a1 1057c:105a3 1057d:105a4 1057e:105a5 1057f:105a6 10580:105a7 10581:105a8
10582:105a9 10583:105aa 10584:105ab 10585:105ac 10586:105ad 10587:105ae 10588:105af 10589:105b0
1058a:105b1 1058c:105b3 1058d:105b4 1058e:105b5 1058f:105b6 10590:105b7 10591:105b8 10592:105b9
10594:105bb 10595:105bc 10c80:10cc0 10c81:10cc1 10c82:10cc2 10c83:10cc3 10c84:10cc4 10c85:10cc5
10c86:10cc6 10c87:10cc7 10c88:10cc8 10c89:10cc9 10c8a:10cca 10c8b:10ccb 10c8c:10ccc 10c8d:10ccd
10c8e:10cce 10c8f:10ccf 10c90:10cd0 10c91:10cd1 10c92:10cd2 10c93:10cd3 10c94:10cd4 10c95:10cd5
10c96:10cd6 10c97:10cd7 10c98:10cd8 10c99:10cd9 10c9a:10cda 10c9b:10cdb 10c9c:10cdc 10c9d:10cdd
10c9e:10cde 10c9f:10cdf 10ca0:10ce0 10ca1:10ce1 10ca2:10ce2 10ca3:10ce3 10ca4:10ce4 10ca5:10ce5
10ca6:10ce6 10ca7:10ce7 10ca8:10ce8 10ca9:10ce9 10caa:10cea 10cab:10ceb 10cac:10cec 10cad:10ced
10cae:10cee 10caf:10cef 10cb0:10cf0 10cb1:10cf1 10cb2:10cf2 118a0:118c0 118a1:118c1 118a2:118c2
118a3:118c3 118a4:118c4 118a5:118c5 118a6:118c6 118a7:118c7 118a8:118c8 118a9:118c9 118aa:118ca
118ab:118cb 118ac:118cc 118ad:118cd 118ae:118ce 118af:118cf 118b0:118d0 118b1:118d1 118b2:118d2
118b3:118d3 118b4:118d4 118b5:118d5 118b6:118d6 118b7:118d7 118b8:118d8 118b9:118d9 118ba:118da
118bb:118db 118bc:118dc 118bd:118dd 118be:118de 118bf:118df 16e40:16e60 16e41:16e61 16e42:16e62
16e43:16e63 16e44:16e64 16e45:16e65 16e46:16e66 16e47:16e67 16e48:16e68 16e49:16e69 16e4a:16e6a
16e4b:16e6b 16e4c:16e6c 16e4d:16e6d 16e4e:16e6e 16e4f:16e6f 16e50:16e70 16e51:16e71 16e52:16e72
16e53:16e73 16e54:16e74 16e55:16e75 16e56:16e76 16e57:16e77 16e58:16e78 16e59:16e79 16e5a:16e7a
16e5b:16e7b 16e5c:16e7c 16e5d:16e7d 16e5e:16e7e 16e5f:16e7f 1e900:1e922 1e901:1e923 1e902:1e924
1e903:1e925 1e904:1e926 1e905:1e927 1e906:1e928 1e907:1e929 1e908:1e92a 1e909:1e92b 1e90a:1e92c
1e90b:1e92d 1e90c:1e92e 1e90d:1e92f 1e90e:1e930 1e90f:1e931 1e910:1e932 1e911:1e933 1e912:1e934
1e913:1e935 1e914:1e936 1e915:1e937 1e916:1e938 1e917:1e939 1e918:1e93a 1e919:1e93b 1e91a:1e93c
1e91b:1e93d 1e91c:1e93e 1e91d:1e93f 1e91e:1e940 1e91f:1e941 1e920:1e942 1e921:1e943
"""
"""Full mappings."""

UPPER: Final = """
61:41 62:42 63:43 64:44 65:45 66:46 67:47 68:48 69:49 6a:4a 6b:4b 6c:4c 6d:4d 6e:4e 6f:4f 70:50
71:51 72:52 73:53 74:54 75:55 76:56 77:57 78:58 79:59 7a:5a b5:39c df:53+53 e0:c0 e1:c1 e2:c2 e3:c3
e4:c4 e5:c5 e6:c6 e7:c7 e8:c8 e9:c9 ea:ca eb:cb ec:cc ed:cd ee:ce ef:cf f0:d0 f1:d1 f2:d2 f3:d3
f4:d4 f5:d5 f6:d6 f8:d8 f9:d9 fa:da fb:db fc:dc fd:dd fe:de ff:178 101:100 103:102 105:104 107:106
109:108 10b:10a 10d:10c 10f:10e 111:110 113:112 115:114 117:116 119:118 11b:11a 11d:11c 11f:11e
121:120 123:122 125:124 127:126 129:128 12b:12a 12d:12c 12f:12e 131:49 133:132 135:134 137:136
13a:139 13c:13b 13e:13d 140:13f 142:141 144:143 146:145 148:147 149:2bc+4e 14b:14a 14d:14c 14f:14e
151:150 153:152 155:154 157:156 159:158 15b:15a 15d:15c 15f:15e 161:160 163:162 165:164 167:166
169:168 16b:16a 16d:16c 16f:16e 171:170 173:172 175:174 177:176 17a:179 17c:17b 17e:17d 17f:53
180:243 183:182 185:184 188:187 18c:18b 192:191 195:1f6 199:198 19a:23d 19e:220 1a1:1a0 1a3:1a2
1a5:1a4 1a8:1a7 1ad:1ac 1b0:1af 1b4:1b3 1b6:1b5 1b9:1b8 1bd:1bc 1bf:1f7 1c5:1c4 1c6:1c4 1c8:1c7
1c9:1c7 1cb:1ca 1cc:1ca 1ce:1cd 1d0:1cf 1d2:1d1 1d4:1d3 1d6:1d5 1d8:1d7 1da:1d9 1dc:1db 1dd:18e
1df:1de 1e1:1e0 1e3:1e2 1e5:1e4 1e7:1e6 1e9:1e8 1eb:1ea 1ed:1ec 1ef:1ee 1f0:4a+30c 1f2:1f1 1f3:1f1
1f5:1f4 1f9:1f8 1fb:1fa 1fd:1fc 1ff:1fe 201:200 203:202 205:204 207:206 209:208 20b:20a 20d:20c
20f:20e 211:210 213:212 215:214 217:216 219:218 21b:21a 21d:21c 21f:21e 223:222 225:224 227:226
229:228 22b:22a 22d:22c 22f:22e 231:230 233:232 23c:23b 23f:2c7e 240:2c7f 242:241 247:246 249:248
24b:24a 24d:24c 24f:24e 250:2c6f 251:2c6d 252:2c70 253:181 254:186 256:189 257:18a 259:18f 25b:190
25c:a7ab 260:193 261:a7ac 263:194 265:a78d 266:a7aa 268:197 269:196 26a:a7ae 26b:2c62 26c:a7ad
26f:19c 271:2c6e 272:19d 275:19f 27d:2c64 280:1a6 282:a7c5 283:1a9 287:a7b1 288:1ae 289:244 28a:1b1
28b:1b2 28c:245 292:1b7 29d:a7b2 29e:a7b0 345:399 371:370 373:372 377:376 37b:3fd 37c:3fe 37d:3ff
390:399+308+301 3ac:386 3ad:388 3ae:389 3af:38a 3b0:3a5+308+301 3b1:391 3b2:392 3b3:393 3b4:394
3b5:395 3b6:396 3b7:397 3b8:398 3b9:399 3ba:39a 3bb:39b 3bc:39c 3bd:39d 3be:39e 3bf:39f 3c0:3a0
3c1:3a1 3c2:3a3 3c3:3a3 3c4:3a4 3c5:3a5 3c6:3a6 3c7:3a7 3c8:3a8 3c9:3a9 3ca:3aa 3cb:3ab 3cc:38c
3cd:38e 3ce:38f 3d0:392 3d1:398 3d5:3a6 3d6:3a0 3d7:3cf 3d9:3d8 3db:3da 3dd:3dc 3df:3de 3e1:3e0
3e3:3e2 3e5:3e4 3e7:3e6 3e9:3e8 3eb:3ea 3ed:3ec 3ef:3ee 3f0:39a 3f1:3a1 3f2:3f9 3f3:37f 3f5:395
3f8:3f7 3fb:3fa 430:410 431:411 432:412 433:413 434:414 435:415 436:416 437:417 438:418 439:419
43a:41a 43b:41b 43c:41c 43d:41d 43e:41e 43f:41f 440:420 441:421 442:422 443:423 444:424 445:425
446:426 447:427 448:428 449:429 44a:42a 44b:42b 44c:42c 44d:42d 44e:42e 44f:42f 450:400 451:401
452:402 453:403 454:404 455:405 456:406 457:407 458:408 459:409 45a:40a 45b:40b 45c:40c 45d:40d
45e:40e 45f:40f 461:460 463:462 465:464 467:466 469:468 46b:46a 46d:46c 46f:46e 471:470 473:472
475:474 477:476 479:478 47b:47a 47d:47c 47f:47e 481:480 48b:48a 48d:48c 48f:48e 491:490 493:492
495:494 497:496 499:498 49b:49a 49d:49c 49f:49e 4a1:4a0 4a3:4a2 4a5:4a4 4a7:4a6 4a9:4a8 4ab:4aa
4ad:4ac 4af:4ae 4b1:4b0 4b3:4b2 4b5:4b4 4b7:4b6 4b9:4b8 4bb:4ba 4bd:4bc 4bf:4be 4c2:4c1 4c4:4c3
4c6:4c5 4c8:4c7 4ca:4c9 4cc:4cb 4ce:4cd 4cf:4c0 4d1:4d0 4d3:4d2 4d5:4d4 4d7:4d6 4d9:4d8 4db:4da
4dd:4dc 4df:4de 4e1:4e0 4e3:4e2 4e5:4e4 4e7:4e6 4e9:4e8 4eb:4ea 4ed:4ec 4ef:4ee 4f1:4f0 4f3:4f2
4f5:4f4 4f7:4f6 4f9:4f8 4fb:4fa 4fd:4fc 4ff:4fe 501:500 503:502 505:504 507:506 509:508 50b:50a
50d:50c 50f:50e 511:510 513:512 515:514 517:516 519:518 51b:51a 51d:51c 51f:51e 521:520 523:522
525:524 527:526 529:528 52b:52a 52d:52c 52f:52e 561:531 562:532 563:533 564:534 565:535 566:536
567:537 568:538 569:539 56a:53a 56b:53b 56c:53c 56d:53d 56e:53e 56f:53f 570:540 571:541 572:542
573:543 574:544 575:545 576:546 577:547 578:548 579:549 57a:54a 57b:54b 57c:54c 57d:54d 57e:54e
57f:54f 580:550 581:551 582:552 583:553 584:554 585:555 586:556 587:535+552 10d0:1c90 10d1:1c91
10d2:1c92 10d3:1c93 10d4:1c94 10d5:1c95 10d6:1c96 10d7:1c97 10d8:1c98 10d9:1c99 10da:1c9a 10db:1c9b
10dc:1c9c 10dd:1c9d 10de:1c9e 10df:1c9f 10e0:1ca0 10e1:1ca1 10e2:1ca2 10e3:1ca3 10e4:1ca4 10e5:1ca5
10e6:1ca6 10e7:1ca7 10e8:1ca8 10e9:1ca9 10ea:1caa 10eb:1cab 10ec:1cac 10ed:1cad 10ee:1cae 10ef:1caf
10f0:1cb0 10f1:1cb1 10f2:1cb2 10f3:1cb3 10f4:1cb4 10f5:1cb5 10f6:1cb6 10f7:1cb7 10f8:1cb8 10f9:1cb9
10fa:1cba 10fd:1cbd 10fe:1cbe 10ff:1cbf 13f8:13f0 13f9:13f1 13fa:13f2 13fb:13f3 13fc:13f4 13fd:13f5
1c80:412 1c81:414 1c82:41e 1c83:421 1c84:422 1c85:422 1c86:42a 1c87:462 1c88:a64a 1d79:a77d
1d7d:2c63 1d8e:a7c6 1e01:1e00 1e03:1e02 1e05:1e04 1e07:1e06 1e09:1e08 1e0b:1e0a 1e0d:1e0c 1e0f:1e0e
1e11:1e10 1e13:1e12 1e15:1e14 1e17:1e16 1e19:1e18 1e1b:1e1a 1e1d:1e1c 1e1f:1e1e 1e21:1e20 1e23:1e22
1e25:1e24 1e27:1e26 1e29:1e28 1e2b:1e2a 1e2d:1e2c 1e2f:1e2e 1e31:1e30 1e33:1e32 1e35:1e34 1e37:1e36
1e39:1e38 1e3b:1e3a 1e3d:1e3c 1e3f:1e3e 1e41:1e40 1e43:1e42 1e45:1e44 1e47:1e46 1e49:1e48 1e4b:1e4a
1e4d:1e4c 1e4f:1e4e 1e51:1e50 1e53:1e52 1e55:1e54 1e57:1e56 1e59:1e58 1e5b:1e5a 1e5d:1e5c 1e5f:1e5e
1e61:1e60 1e63:1e62 1e65:1e64 1e67:1e66 1e69:1e68 1e6b:1e6a 1e6d:1e6c 1e6f:1e6e 1e71:1e70 1e73:1e72
1e75:1e74 1e77:1e76 1e79:1e78 1e7b:1e7a 1e7d:1e7c 1e7f:1e7e 1e81:1e80 1e83:1e82 1e85:1e84 1e87:1e86
1e89:1e88 1e8b:1e8a 1e8d:1e8c 1e8f:1e8e 1e91:1e90 1e93:1e92 1e95:1e94 1e96:48+331 1e97:54+308
1e98:57+30a 1e99:59+30a 1e9a:41+2be 1e9b:1e60 1ea1:1ea0 1ea3:1ea2 1ea5:1ea4 1ea7:1ea6 1ea9:1ea8
1eab:1eaa 1ead:1eac 1eaf:1eae 1eb1:1eb0 1eb3:1eb2 1eb5:1eb4 1eb7:1eb6 1eb9:1eb8 1ebb:1eba 1ebd:1ebc
1ebf:1ebe 1ec1:1ec0 1ec3:1ec2 1ec5:1ec4 1ec7:1ec6 1ec9:1ec8 1ecb:1eca 1ecd:1ecc 1ecf:1ece 1ed1:1ed0
1ed3:1ed2 1ed5:1ed4 1ed7:1ed6 1ed9:1ed8 1edb:1eda 1edd:1edc 1edf:1ede 1ee1:1ee0 1ee3:1ee2 1ee5:1ee4
1ee7:1ee6 1ee9:1ee8 1eeb:1eea 1eed:1eec 1eef:1eee 1ef1:1ef0 1ef3:1ef2 1ef5:1ef4 1ef7:1ef6 1ef9:1ef8
1efb:1efa 1efd:1efc 1eff:1efe 1f00:1f08 1f01:1f09 1f02:1f0a 1f03:1f0b 1f04:1f0c 1f05:1f0d 1f06:1f0e
1f07:1f0f 1f10:1f18 1f11:1f19 1f12:1f1a 1f13:1f1b 1f14:1f1c 1f15:1f1d 1f20:1f28 1f21:1f29 1f22:1f2a
1f23:1f2b 1f24:1f2c 1f25:1f2d 1f26:1f2e 1f27:1f2f 1f30:1f38 1f31:1f39 1f32:1f3a 1f33:1f3b 1f34:1f3c
1f35:1f3d 1f36:1f3e 1f37:1f3f 1f40:1f48 1f41:1f49 1f42:1f4a 1f43:1f4b 1f44:1f4c 1f45:1f4d
1f50:3a5+313 1f51:1f59 1f52:3a5+313+300 1f53:1f5b 1f54:3a5+313+301 1f55:1f5d 1f56:3a5+313+342
1f57:1f5f 1f60:1f68 1f61:1f69 1f62:1f6a 1f63:1f6b 1f64:1f6c 1f65:1f6d 1f66:1f6e 1f67:1f6f 1f70:1fba
1f71:1fbb 1f72:1fc8 1f73:1fc9 1f74:1fca 1f75:1fcb 1f76:1fda 1f77:1fdb 1f78:1ff8 1f79:1ff9 1f7a:1fea
1f7b:1feb 1f7c:1ffa 1f7d:1ffb 1f80:1f08+399 1f81:1f09+399 1f82:1f0a+399 1f83:1f0b+399 1f84:1f0c+399
1f85:1f0d+399 1f86:1f0e+399 1f87:1f0f+399 1f88:1f08+399 1f89:1f09+399 1f8a:1f0a+399 1f8b:1f0b+399
1f8c:1f0c+399 1f8d:1f0d+399 1f8e:1f0e+399 1f8f:1f0f+399 1f90:1f28+399 1f91:1f29+399 1f92:1f2a+399
1f93:1f2b+399 1f94:1f2c+399 1f95:1f2d+399 1f96:1f2e+399 1f97:1f2f+399 1f98:1f28+399 1f99:1f29+399
1f9a:1f2a+399 1f9b:1f2b+399 1f9c:1f2c+399 1f9d:1f2d+399 1f9e:1f2e+399 1f9f:1f2f+399 1fa0:1f68+399
1fa1:1f69+399 1fa2:1f6a+399 1fa3:1f6b+399 1fa4:1f6c+399 1fa5:1f6d+399 1fa6:1f6e+399 1fa7:1f6f+399
1fa8:1f68+399 1fa9:1f69+399 1faa:1f6a+399 1fab:1f6b+399 1fac:1f6c+399 1fad:1f6d+399 1fae:1f6e+399
1faf:1f6f+399 1fb0:1fb8 1fb1:1fb9 1fb2:1fba+399 1fb3:391+399 1fb4:386+399 1fb6:391+342
1fb7:391+342+399 1fbc:391+399 1fbe:399 1fc2:1fca+399 1fc3:397+399 1fc4:389+399 1fc6:397+342
1fc7:397+342+399 1fcc:397+399 1fd0:1fd8 1fd1:1fd9 1fd2:399+308+300 1fd3:399+308+301 1fd6:399+342
1fd7:399+308+342 1fe0:1fe8 1fe1:1fe9 1fe2:3a5+308+300 1fe3:3a5+308+301 1fe4:3a1+313 1fe5:1fec
1fe6:3a5+342 1fe7:3a5+308+342 1ff2:1ffa+399 1ff3:3a9+399 1ff4:38f+399 1ff6:3a9+342 1ff7:3a9+342+399
1ffc:3a9+399 214e:2132 2170:2160 2171:2161 2172:2162 2173:2163 2174:2164 2175:2165 2176:2166
2177:2167 2178:2168 2179:2169 217a:216a 217b:216b 217c:216c 217d:216d 217e:216e 217f:216f 2184:2183
24d0:24b6 24d1:24b7 24d2:24b8 24d3:24b9 24d4:24ba 24d5:24bb 24d6:24bc 24d7:24bd 24d8:24be 24d9:24bf
24da:24c0 24db:24c1 24dc:24c2 24dd:24c3 24de:24c4 24df:24c5 24e0:24c6 24e1:24c7 24e2:24c8 24e3:24c9
24e4:24ca 24e5:24cb 24e6:24cc 24e7:24cd 24e8:24ce 24e9:24cf 2c30:2c00 2c31:2c01 2c32:2c02 2c33:2c03
2c34:2c04 2c35:2c05 2c36:2c06 2c37:2c07 2c38:2c08 2c39:2c09 2c3a:2c0a 2c3b:2c0b 2c3c:2c0c 2c3d:2c0d
2c3e:2c0e 2c3f:2c0f 2c40:2c10 2c41:2c11 2c42:2c12 2c43:2c13 2c44:2c14 2c45:2c15 2c46:2c16 2c47:2c17
2c48:2c18 2c49:2c19 2c4a:2c1a 2c4b:2c1b 2c4c:2c1c 2c4d:2c1d 2c4e:2c1e 2c4f:2c1f 2c50:2c20 2c51:2c21
2c52:2c22 2c53:2c23 2c54:2c24 2c55:2c25 2c56:2c26 2c57:2c27 2c58:2c28 2c59:2c29 2c5a:2c2a 2c5b:2c2b
2c5c:2c2c 2c5d:2c2d 2c5e:2c2e 2c5f:2c2f 2c61:2c60 2c65:23a 2c66:23e 2c68:2c67 2c6a:2c69 2c6c:2c6b
2c73:2c72 2c76:2c75 2c81:2c80 2c83:2c82 2c85:2c84 2c87:2c86 2c89:2c88 2c8b:2c8a 2c8d:2c8c 2c8f:2c8e
2c91:2c90 2c93:2c92 2c95:2c94 2c97:2c96 2c99:2c98 2c9b:2c9a 2c9d:2c9c 2c9f:2c9e 2ca1:2ca0 2ca3:2ca2
2ca5:2ca4 2ca7:2ca6 2ca9:2ca8 2cab:2caa 2cad:2cac 2caf:2cae 2cb1:2cb0 2cb3:2cb2 2cb5:2cb4 2cb7:2cb6
2cb9:2cb8 2cbb:2cba 2cbd:2cbc 2cbf:2cbe 2cc1:2cc0 2cc3:2cc2 2cc5:2cc4 2cc7:2cc6 2cc9:2cc8 2ccb:2cca
2ccd:2ccc 2ccf:2cce 2cd1:2cd0 2cd3:2cd2 2cd5:2cd4 2cd7:2cd6 2cd9:2cd8 2cdb:2cda 2cdd:2cdc 2cdf:2cde
2ce1:2ce0 2ce3:2ce2 2cec:2ceb 2cee:2ced 2cf3:2cf2 2d00:10a0 2d01:10a1 2d02:10a2 2d03:10a3 2d04:10a4
2d05:10a5 2d06:10a6 2d07:10a7 2d08:10a8 2d09:10a9 2d0a:10aa 2d0b:10ab 2d0c:10ac 2d0d:10ad 2d0e:10ae
2d0f:10af 2d10:10b0 2d11:10b1 2d12:10b2 2d13:10b3 2d14:10b4 2d15:10b5 2d16:10b6 2d17:10b7 2d18:10b8
2d19:10b9 2d1a:10ba 2d1b:10bb 2d1c:10bc 2d1d:10bd 2d1e:10be 2d1f:10bf 2d20:10c0 2d21:10c1 2d22:10c2
2d23:10c3 2d24:10c4 2d25:10c5 2d27:10c7 2d2d:10cd a641:a640 a643:a642 a645:a644 a647:a646 a649:a648
a64b:a64a a64d:a64c a64f:a64e a651:a650 a653:a652 a655:a654 a657:a656 a659:a658 a65b:a65a a65d:a65c
a65f:a65e a661:a660 a663:a662 a665:a664 a667:a666 a669:a668 a66b:a66a a66d:a66c a681:a680 a683:a682
a685:a684 a687:a686 a689:a688 a68b:a68a a68d:a68c a68f:a68e a691:a690 a693:a692 a695:a694 a697:a696
a699:a698 a69b:a69a a723:a722 a725:a724 a727:a726 a729:a728 a72b:a72a a72d:a72c a72f:a72e a733:a732
a735:a734 a737:a736 a739:a738 a73b:a73a a73d:a73c a73f:a73e a741:a740 a743:a742 a745:a744 a747:a746
a749:a748 a74b:a74a a74d:a74c a74f:a74e a751:a750 a753:a752 a755:a754 a757:a756 a759:a758 a75b:a75a
a75d:a75c a75f:a75e a761:a760 a763:a762 a765:a764 a767:a766 a769:a768 a76b:a76a a76d:a76c a76f:a76e
a77a:a779 a77c:a77b a77f:a77e a781:a780 a783:a782 a785:a784 a787:a786 a78c:a78b a791:a790 a793:a792
a794:a7c4 a797:a796 a799:a798 a79b:a79a a79d:a79c a79f:a79e a7a1:a7a0 a7a3:a7a2 a7a5:a7a4 a7a7:a7a6
a7a9:a7a8 a7b5:a7b4 a7b7:a7b6 a7b9:a7b8 a7bb:a7ba a7bd:a7bc a7bf:a7be a7c1:a7c0 a7c3:a7c2 a7c8:a7c7
a7ca:a7c9 a7d1:a7d0 a7d7:a7d6 a7d9:a7d8 a7f6:a7f5 ab53:a7b3 ab70:13a0 ab71:13a1 ab72:13a2 ab73:13a3
ab74:13a4 ab75:13a5 ab76:13a6 ab77:13a7 ab78:13a8 ab79:13a9 ab7a:13aa ab7b:13ab ab7c:13ac ab7d:13ad
ab7e:13ae ab7f:13af ab80:13b0 ab81:13b1 ab82:13b2 ab83:13b3 ab84:13b4 ab85:13b5 ab86:13b6 ab87:13b7
ab88:13b8 ab89:13b9 ab8a:13ba ab8b:13bb ab8c:13bc ab8d:13bd ab8e:13be ab8f:13bf ab90:13c0 ab91:13c1
ab92:13c2 ab93:13c3 ab94:13c4 ab95:13c5 ab96:13c6 ab97:13c7 ab98:13c8 ab99:13c9 ab9a:13ca ab9b:13cb
ab9c:13cc ab9d:13cd ab9e:13ce ab9f:13cf aba0:13d0 aba1:13d1 aba2:13d2 aba3:13d3 aba4:13d4 aba5:13d5
aba6:13d6 aba7:13d7 aba8:13d8 aba9:13d9 abaa:13da abab:13db abac:13dc abad:13dd abae:13de abaf:13df
abb0:13e0 abb1:13e1 abb2:13e2 abb3:13e3 abb4:13e4 abb5:13e5 abb6:13e6 abb7:13e7 abb8:13e8 abb9:13e9
abba:13ea abbb:13eb abbc:13ec abbd:13ed abbe:13ee abbf:13ef fb00:46+46 fb01:46+49 fb02:46+4c
fb03:46+46+49 fb04:46+46+4c fb05:53+54 fb06:53+54 fb13:544+546 fb14:544+535 fb15:544+53b
fb16:54e+546 fb17:544+53d ff41:ff21 ff42:ff22 ff43:ff23 ff44:ff24 ff45:ff25 ff46:ff26 ff47:ff27
ff48:ff28 ff49:ff29 ff4a:ff2a ff4b:ff2b ff4c:ff2c ff4d:ff2d ff4e:ff2e ff4f:ff2f ff50:ff30 ff51:ff31
ff52:ff32 ff53:ff33 ff54:ff34 ff55:ff35 ff56:ff36 ff57:ff37 ff58:ff38 ff59:ff39 ff5a:ff3a
10428:10400 10429:10401 1042a:10402 1042b:10403 1042c:10404 1042d:10405 1042e:10406 1042f:10407
10430:10408 10431:10409 10432:1040a 10433:1040b 10434:1040c 10435:1040d 10436:1040e 10437:1040f
10438:10410 10439:10411 1043a:10412 1043b:10413 1043c:10414 1043d:10415 1043e:10416 1043f:10417
10440:10418 10441:10419 10442:1041a 10443:1041b 10444:1041c 10445:1041d 10446:1041e 10447:1041f
10448:10420 10449:10421 1044a:10422 1044b:10423 1044c:10424 1044d:10425 1044e:10426 1044f:10427
104d8:104b0 104d9:104b1 104da:104b2 104db:104b3 104dc:104b4 104dd:104b5 104de:104b6 104df:104b7
104e0:104b8 104e1:104b9 104e2:104ba 104e3:104bb 104e4:104bc 104e5:104bd 104e6:104be 104e7:104bf
104e8:104c0 104e9:104c1 104ea:104c2 104eb:104c3 104ec:104c4 104ed:104c5 104ee:104c6 104ef:104c7
104f0:104c8 104f1:104c9 104f2:104ca 104f3:104cb 104f4:104cc 104f5:104cd 104f6:104ce 104f7:104cf
104f8:104d0 104f9:104d1 104fa:104d2 104fb:104d3 10597:10570 10598:10571 10599:10572 1059a:10573
1059b:10574 1059c:10575 1059d:10576 1059e:10577 1059f:10578 105a0:10579 105a1:1057a 105a3:1057c
105a4:1057d 105a5:1057e 105a6:1057f 105a7:10580 105a8:10581 105a9:10582 105aa:10583 105ab:10584
105ac:10585 105ad:10586 105ae:10587 105af:10588 105b0:10589 105b1:1058a 105b3:1058c 105b4:1058d
105b5:1058e 105b6:1058f 105b7:10590 105b8:10591 105b9:10592 105bb:10594 105bc:10595 10cc0:10c80
10cc1:10c81 10cc2:10c82 10cc3:10c83 10cc4:10c84 10cc5:10c85 10cc6:10c86 10cc7:10c87 10cc8:10c88
10cc9:10c89 10cca:10c8a 10ccb:10c8b 10ccc:10c8c 10ccd:10c8d 10cce:10c8e 10ccf:10c8f 10cd0:10c90
10cd1:10c91 10cd2:10c92 10cd3:10c93 10cd4:10c94 10cd5:10c95 10cd6:10c96 10cd7:10c97 10cd8:10c98
10cd9:10c99 10cda:10c9a 10cdb:10c9b 10cdc:10c9c 10cdd:10c9d 10cde:10c9e 10cdf:10c9f 10ce0:10ca0
10ce1:10ca1 10ce2:10ca2 10ce3:10ca3 10ce4:10ca4 10ce5:10ca5 10ce6:10ca6 10ce7:10ca7 10ce8:10ca8
10ce9:10ca9 10cea:10caa 10ceb:10cab 10cec:10cac 10ced:10cad 10cee:10cae 10cef:10caf 10cf0:10cb0
10cf1:10cb1 10cf2:10cb2 118c0:118a0 118c1:118a1 118c2:118a2 118c3:118a3 118c4:118a4 118c5:118a5
118c6:118a6 118c7:118a7 118c8:118a8 118c9:118a9 118ca:118aa 118cb:118ab 118cc:118ac 118cd:118ad
118ce:118ae 118cf:118af 118d0:118b0 118d1:118b1 118d2:118b2 118d3:118b3 118d4:118b4 118d5:118b5
118d6:118b6 118d7:118b7 118d8:118b8 118d9:118b9 118da:118ba 118db:118bb 118dc:118bc 118dd:118bd
118de:118be 118df:118bf 16e60:16e40 16e61:16e41 16e62:16e42 16e63:16e43 16e64:16e44 16e65:16e45
16e66:16e46 16e67:16e47 16e68:16e48 16e69:16e49 16e6a:16e4a 16e6b:16e4b 16e6c:16e4c 16e6d:16e4d
16e6e:16e4e 16e6f:16e4f 16e70:16e50 16e71:16e51 16e72:16e52 16e73:16e53 16e74:16e54 16e75:16e55
16e76:16e56 16e77:16e57 16e78:16e58 16e79:16e59 16e7a:16e5a 16e7b:16e5b 16e7c:16e5c 16e7d:16e5d
16e7e:16e5e 16e7f:16e5f 1e922:1e900 1e923:1e901 1e924:1e902 1e925:1e903 1e926:1e904 1e927:1e905
1e928:1e906 1e929:1e907 1e92a:1e908 1e92b:1e909 1e92c:1e90a 1e92d:1e90b 1e92e:1e90c 1e92f:1e90d
1e930:1e90e 1e931:1e90f 1e932:1e910 1e933:1e911 1e934:1e912 1e935:1e913 1e936:1e914 1e937:1e915
1e938:1e916 1e939:1e917 1e93a:1e918 1e93b:1e919 1e93c:1e91a 1e93d:1e91b 1e93e:1e91c 1e93f:1e91d
1e940:1e91e 1e941:1e91f 1e942:1e920 1e943:1e921
"""
"""Full mappings."""

TITLE: Final = """
df:53+73 1c4:1c5 1c5:1c5 1c6:1c5 1c7:1c8 1c8:1c8 1c9:1c8 1ca:1cb 1cb:1cb 1cc:1cb 1f1:1f2 1f2:1f2
1f3:1f2 587:535+582 10d0:10d0 10d1:10d1 10d2:10d2 10d3:10d3 10d4:10d4 10d5:10d5 10d6:10d6 10d7:10d7
10d8:10d8 10d9:10d9 10da:10da 10db:10db 10dc:10dc 10dd:10dd 10de:10de 10df:10df 10e0:10e0 10e1:10e1
10e2:10e2 10e3:10e3 10e4:10e4 10e5:10e5 10e6:10e6 10e7:10e7 10e8:10e8 10e9:10e9 10ea:10ea 10eb:10eb
10ec:10ec 10ed:10ed 10ee:10ee 10ef:10ef 10f0:10f0 10f1:10f1 10f2:10f2 10f3:10f3 10f4:10f4 10f5:10f5
10f6:10f6 10f7:10f7 10f8:10f8 10f9:10f9 10fa:10fa 10fd:10fd 10fe:10fe 10ff:10ff 1f80:1f88 1f81:1f89
1f82:1f8a 1f83:1f8b 1f84:1f8c 1f85:1f8d 1f86:1f8e 1f87:1f8f 1f88:1f88 1f89:1f89 1f8a:1f8a 1f8b:1f8b
1f8c:1f8c 1f8d:1f8d 1f8e:1f8e 1f8f:1f8f 1f90:1f98 1f91:1f99 1f92:1f9a 1f93:1f9b 1f94:1f9c 1f95:1f9d
1f96:1f9e 1f97:1f9f 1f98:1f98 1f99:1f99 1f9a:1f9a 1f9b:1f9b 1f9c:1f9c 1f9d:1f9d 1f9e:1f9e 1f9f:1f9f
1fa0:1fa8 1fa1:1fa9 1fa2:1faa 1fa3:1fab 1fa4:1fac 1fa5:1fad 1fa6:1fae 1fa7:1faf 1fa8:1fa8 1fa9:1fa9
1faa:1faa 1fab:1fab 1fac:1fac 1fad:1fad 1fae:1fae 1faf:1faf 1fb2:1fba+345 1fb3:1fbc 1fb4:386+345
1fb7:391+342+345 1fbc:1fbc 1fc2:1fca+345 1fc3:1fcc 1fc4:389+345 1fc7:397+342+345 1fcc:1fcc
1ff2:1ffa+345 1ff3:1ffc 1ff4:38f+345 1ff7:3a9+342+345 1ffc:1ffc fb00:46+66 fb01:46+69 fb02:46+6c
fb03:46+66+69 fb04:46+66+6c fb05:53+74 fb06:53+74 fb13:544+576 fb14:544+565 fb15:544+56b
fb16:54e+576 fb17:544+56d
"""
"""Where it is not the upper case."""

OTHER_LETTERS: Final = """
0:0 345:1 346:0 5b0:1 5be:0 5bf:1 5c0:0 5c1:1 5c3:0 5c4:1 5c6:0 5c7:1 5c8:0 610:1 61b:0 64b:1 658:0
659:1 660:0 670:1 671:0 6d6:1 6dd:0 6e1:1 6e5:0 6e7:1 6e9:0 6ed:1 6ee:0 711:1 712:0 730:1 740:0
7a6:1 7b1:0 816:1 818:0 81b:1 824:0 825:1 828:0 829:1 82d:0 8d4:1 8e0:0 8e3:1 8ea:0 8f0:1 904:0
93a:1 93c:0 93e:1 94d:0 94e:1 950:0 955:1 958:0 962:1 964:0 981:1 984:0 9be:1 9c5:0 9c7:1 9c9:0
9cb:1 9cd:0 9d7:1 9d8:0 9e2:1 9e4:0 a01:1 a04:0 a3e:1 a43:0 a47:1 a49:0 a4b:1 a4d:0 a51:1 a52:0
a70:1 a72:0 a75:1 a76:0 a81:1 a84:0 abe:1 ac6:0 ac7:1 aca:0 acb:1 acd:0 ae2:1 ae4:0 afa:1 afd:0
b01:1 b04:0 b3e:1 b45:0 b47:1 b49:0 b4b:1 b4d:0 b56:1 b58:0 b62:1 b64:0 b82:1 b83:0 bbe:1 bc3:0
bc6:1 bc9:0 bca:1 bcd:0 bd7:1 bd8:0 c00:1 c04:0 c3e:1 c45:0 c46:1 c49:0 c4a:1 c4d:0 c55:1 c57:0
c62:1 c64:0 c81:1 c84:0 cbe:1 cc5:0 cc6:1 cc9:0 cca:1 ccd:0 cd5:1 cd7:0 ce2:1 ce4:0 d00:1 d04:0
d3e:1 d45:0 d46:1 d49:0 d4a:1 d4d:0 d57:1 d58:0 d62:1 d64:0 d81:1 d84:0 dcf:1 dd5:0 dd6:1 dd7:0
dd8:1 de0:0 df2:1 df4:0 e31:1 e32:0 e34:1 e3b:0 e4d:1 e4e:0 eb1:1 eb2:0 eb4:1 eba:0 ebb:1 ebd:0
ecd:1 ece:0 f71:1 f82:0 f8d:1 f98:0 f99:1 fbd:0 102b:1 1037:0 1038:1 1039:0 103b:1 103f:0 1056:1
105a:0 105e:1 1061:0 1062:1 1065:0 1067:1 106e:0 1071:1 1075:0 1082:1 108e:0 108f:1 1090:0 109a:1
109e:0 1712:1 1714:0 1732:1 1734:0 1752:1 1754:0 1772:1 1774:0 17b6:1 17c9:0 1885:1 1887:0 18a9:1
18aa:0 1920:1 192c:0 1930:1 1939:0 1a17:1 1a1c:0 1a55:1 1a5f:0 1a61:1 1a75:0 1abf:1 1ac1:0 1acc:1
1acf:0 1b00:1 1b05:0 1b35:1 1b44:0 1b80:1 1b83:0 1ba1:1 1baa:0 1bac:1 1bae:0 1be7:1 1bf2:0 1c24:1
1c37:0 1de7:1 1df5:0 24b6:1 24ea:0 2de0:1 2e00:0 a674:1 a67c:0 a69e:1 a6a0:0 a802:1 a803:0 a80b:1
a80c:0 a823:1 a828:0 a880:1 a882:0 a8b4:1 a8c4:0 a8c5:1 a8c6:0 a8ff:1 a900:0 a926:1 a92b:0 a947:1
a953:0 a980:1 a984:0 a9b4:1 a9c0:0 a9e5:1 a9e6:0 aa29:1 aa37:0 aa43:1 aa44:0 aa4c:1 aa4e:0 aa7b:1
aa7e:0 aab0:1 aab1:0 aab2:1 aab5:0 aab7:1 aab9:0 aabe:1 aabf:0 aaeb:1 aaf0:0 aaf5:1 aaf6:0 abe3:1
abeb:0 fb1e:1 fb1f:0 10376:1 1037b:0 10a01:1 10a04:0 10a05:1 10a07:0 10a0c:1 10a10:0 10d24:1 10d28:0
10eab:1 10ead:0 11000:1 11003:0 11038:1 11046:0 11073:1 11075:0 11082:1 11083:0 110b0:1 110b9:0
110c2:1 110c3:0 11100:1 11103:0 11127:1 11133:0 11145:1 11147:0 11180:1 11183:0 111b3:1 111c0:0
111ce:1 111d0:0 1122c:1 11235:0 11237:1 11238:0 1123e:1 1123f:0 112df:1 112e9:0 11300:1 11304:0
1133e:1 11345:0 11347:1 11349:0 1134b:1 1134d:0 11357:1 11358:0 11362:1 11364:0 11435:1 11442:0
11443:1 11446:0 114b0:1 114c2:0 115af:1 115b6:0 115b8:1 115bf:0 115dc:1 115de:0 11630:1 1163f:0
11640:1 11641:0 116ab:1 116b6:0 1171d:1 1172b:0 1182c:1 11839:0 11930:1 11936:0 11937:1 11939:0
1193b:1 1193d:0 11940:1 11941:0 11942:1 11943:0 119d1:1 119d8:0 119da:1 119e0:0 119e4:1 119e5:0
11a01:1 11a0b:0 11a35:1 11a3a:0 11a3b:1 11a3f:0 11a51:1 11a5c:0 11a8a:1 11a98:0 11c2f:1 11c37:0
11c38:1 11c3f:0 11c92:1 11ca8:0 11ca9:1 11cb7:0 11d31:1 11d37:0 11d3a:1 11d3b:0 11d3c:1 11d3e:0
11d3f:1 11d42:0 11d43:1 11d44:0 11d47:1 11d48:0 11d8a:1 11d8f:0 11d90:1 11d92:0 11d93:1 11d97:0
11ef3:1 11ef7:0 16f4f:1 16f50:0 16f51:1 16f88:0 16f8f:1 16f93:0 16ff0:1 16ff2:0 1bc9e:1 1bc9f:0
1e000:1 1e007:0 1e008:1 1e019:0 1e01b:1 1e022:0 1e023:1 1e025:0 1e026:1 1e02b:0 1e947:1 1e948:0
1f130:1 1f14a:0 1f150:1 1f16a:0 1f170:1 1f18a:0
"""
"""Runs: 1 for marks and symbols that are Alphabetic."""
