"""Lawrence Philips's Double Metaphone: two codes for a name, as it may be of several languages."""

from typing import Final

from sql.extensions.fuzzystrmatch.rules import Sound, Spellings, in_capitals

CODE_CHARACTERS_MAX: Final = 4
_VOWEL: Final = "[AEIOUY]"
_SLAVIC: Final = ".*?(?:[WK]|CZ)"
_NOT_SLAVIC: Final = f"(?!{_SLAVIC})"
_GERMANIC: Final = "V[AO]N |SCH"
_BLANK: Final = r"(?: |\Z)"
_RULES: Final = Spellings(
    {
        "AEIOUY": [Sound("^.", "A")],
        "B": [Sound("BB?", "P")],
        "C": [
            Sound("(?<=[^AEIOUY]A)CH(?![IE])|(?<=[BM]A)CH(?=ER)", "K"),
            Sound("^CA(?=ESAR)", "S"),
            Sound("CH(?=IA)", "K"),
            Sound("(?!^)CH(?=AE)", "K", "X"),
            Sound("^CH(?=ARAC|ARIS|OR(?!E)|YM|EM)", "K"),
            Sound("CH", "K", word=_GERMANIC),
            Sound("(?<=OR)CH(?=ES|ID)|(?<=AR)CH(?=IT)|CH(?=[TS])", "K"),
            Sound(f"(?<![^AOUE])CH(?=[LRNMBHFVW]|{_BLANK})", "K"),
            Sound("^CH", "X"),
            Sound("CH", "K", word="MC"),
            Sound("CH", "X", "K"),
            Sound("(?<!WI)CZ", "S", "X"),
            Sound("CCI(?=A)", "X"),
            Sound("(?<=^A)CC(?:[IE]|H(?!U))|(?<=U)CCE(?=[ES])", "KS"),
            Sound("(?<!^M)CC(?:[IE]|H(?!U))", "X"),
            Sound("(?<!^M)CC|C[KGQ]", "K"),
            Sound("CI(?=[OEA])", "S", "X"),
            Sound("C[IEY]", "S"),
            Sound("C(?: [CQG]|C(?![EI]))?", "K"),
        ],
        "\xc7": [Sound(".", "S")],
        "D": [Sound("DG[IEY]", "J"), Sound("DG", "TK"), Sound("D[TD]?", "T")],
        "F": [Sound("FF?", "F")],
        "G": [
            Sound("^G(?=N)", ""),
            Sound("^GH(?=I)", "J"),
            Sound(f"(?<!{_VOWEL})GH", "K"),
            Sound("(?:(?<=[BHD].)|(?<=[BHD]..)|(?<=[BH]...))GH", ""),
            Sound("(?<=[CGLRT].U)GH", "F"),
            Sound("(?<=I)GH", ""),
            Sound("GH", "K"),
            Sound(f"(?<=^{_VOWEL})GN", "KN", "N", _NOT_SLAVIC),
            Sound("GN(?!EY)", "N", "KN", _NOT_SLAVIC),
            Sound("GN", "KN"),
            Sound("GL(?=I)", "KL", "L", _NOT_SLAVIC),
            Sound("^G(?=Y|E[SPBLYIR]|I[BLNE]).", "K", "J"),
            Sound("(?<![EI])GE(?=R)|(?<![EIRO])GY", "K", "J", "(?![DRM]ANGER)"),
            Sound("G[EIY]|(?<=[AO])GG(?=I)", "K", word=_GERMANIC),
            Sound("GE(?=T)", "K"),
            Sound(f"GI(?=ER{_BLANK})", "J"),
            Sound("G[EIY]|(?<=[AO])GG(?=I)", "J", "K"),
            Sound("GG?", "K"),
        ],
        "H": [Sound(f"(?<![^AEIOUY])H{_VOWEL}", "H")],
        "J": [
            Sound("J", "H", word="SAN "),
            Sound(f"^J(?=OSE{_BLANK})", "H"),
            Sound("J(?=OSE)", "J", "H"),
            Sound("^JJ?", "J", "A"),
            Sound(f"(?<={_VOWEL})J(?=[AO])", "J", "H", _NOT_SLAVIC),
            Sound(r"J\Z", "J", ""),
            Sound("(?<![SKL])J(?![LTKSNMBZ])J?", "J"),
            Sound("JJ", ""),
        ],
        "K": [Sound("^K(?=N)", ""), Sound("KK?", "K")],
        "L": [
            Sound(r"(?<=I)LL(?=[OA]\Z)|(?<=A)LL(?=E\Z)", "L", ""),
            Sound("(?<=A)LL(?=E)", "L", "", r".*[AO]S?\Z"),
            Sound("LL?", "L"),
        ],
        "M": [Sound(r"(?<=U)MB(?=\Z|ER)|MM?", "M")],
        "N": [Sound("NN?", "N")],
        "\xd1": [Sound(".", "N")],
        "P": [Sound("^P(?=[NS])", ""), Sound("PH", "F"), Sound("P[PB]?", "P")],
        "Q": [Sound("QQ?", "K")],
        "R": [Sound(r"(?<=IE)(?<!M[EA]IE)R\Z", "", "R", _NOT_SLAVIC), Sound("RR?", "R")],
        "S": [
            Sound("(?<=[IY])S(?=L)", ""),
            Sound("^S(?=UGAR)", "X", "S"),
            Sound("SH(?=EIM|OEK|OL[MZ])", "S"),
            Sound("SH", "X"),
            Sound("SI[OA]", "S", word=_SLAVIC),
            Sound("SI[OA]|^S(?=[MNLW])|SZ", "S", "X"),
            Sound("SCH(?=E[RN])", "X", "SK"),
            Sound("SCH(?=OO|UY|E[DM])", "SK"),
            Sound("^SCH(?![AEIOUYW])", "X", "S"),
            Sound("SCH", "X"),
            Sound("SC[IEY]", "S"),
            Sound("SC.?", "SK"),
            Sound(r"(?<=[AO]I)S\Z", "", "S"),
            Sound("SS?", "S"),
        ],
        "T": [
            Sound("TIO(?=N)|TIA|TCH", "X"),
            Sound("TH(?=[OA]M)", "T"),
            Sound("TH|TT(?=H)", "T", word=_GERMANIC),
            Sound("TH|TT(?=H)", "0", "T"),
            Sound("T[TD]?", "T"),
        ],
        "V": [Sound("VV?", "F")],
        "W": [
            Sound("^W(?=R)", ""),
            Sound("WR", "R"),
            Sound("^WI[CT]Z", "ATS", "FFX"),
            Sound(f"^W(?={_VOWEL})", "A", "F"),
            Sound("^W(?=H)", "A"),
            Sound(rf"(?<={_VOWEL})W\Z|(?<=[EO])W(?=SK[IY])", "", "F"),
            Sound("W", "", "F", "SCH"),
            Sound("WI[CT]Z", "TS", "FX"),
        ],
        "X": [Sound("^X", "S"), Sound(r"(?<=[AO]U)X\Z", ""), Sound("X[CX]?", "KS")],
        "Z": [
            Sound("ZH", "J"),
            Sound("ZZ(?=[OIA])", "S", "TS"),
            Sound("(?<=[^T])ZZ?", "S", "TS", _SLAVIC),
            Sound("ZZ?", "S"),
        ],
    }
)


def double_metaphone(text: str) -> tuple[str, str]:
    """Return the primary and the alternate code."""
    primary = alternate = ""
    for rule in _RULES.applied(in_capitals(text)):
        primary += rule.sound
        alternate += rule.sound if rule.other is None else rule.other
        if min(len(primary), len(alternate)) >= CODE_CHARACTERS_MAX:
            break
    return primary[:CODE_CHARACTERS_MAX], alternate[:CODE_CHARACTERS_MAX]
