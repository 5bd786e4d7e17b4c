"""Lawrence Philips's Double Metaphone: two codes for a name, as it may be of several languages."""

from typing import Final

from sql.extensions.fuzzystrmatch.rules import Rule, Rules, in_capitals

CODE_CHARACTERS_MAX: Final = 4
_VOWEL: Final = "[AEIOUY]"
_SLAVIC: Final = ".*?(?:[WK]|CZ)"
_NOT_SLAVIC: Final = f"(?!{_SLAVIC})"
_GERMANIC: Final = "V[AO]N |SCH"
_BLANK: Final = r"(?: |\Z)"
_RULES: Final = Rules(
    {
        "AEIOUY": [Rule("^.", "A")],
        "B": [Rule("BB?", "P")],
        "C": [
            Rule("(?<=[^AEIOUY]A)CH(?![IE])|(?<=[BM]A)CH(?=ER)", "K"),
            Rule("^CA(?=ESAR)", "S"),
            Rule("CH(?=IA)", "K"),
            Rule("(?!^)CH(?=AE)", "K", "X"),
            Rule("^CH(?=ARAC|ARIS|OR(?!E)|YM|EM)", "K"),
            Rule("CH", "K", word=_GERMANIC),
            Rule("(?<=OR)CH(?=ES|ID)|(?<=AR)CH(?=IT)|CH(?=[TS])", "K"),
            Rule(f"(?<![^AOUE])CH(?=[LRNMBHFVW]|{_BLANK})", "K"),
            Rule("^CH", "X"),
            Rule("CH", "K", word="MC"),
            Rule("CH", "X", "K"),
            Rule("(?<!WI)CZ", "S", "X"),
            Rule("CCI(?=A)", "X"),
            Rule("(?<=^A)CC(?:[IE]|H(?!U))|(?<=U)CCE(?=[ES])", "KS"),
            Rule("(?<!^M)CC(?:[IE]|H(?!U))", "X"),
            Rule("(?<!^M)CC|C[KGQ]", "K"),
            Rule("CI(?=[OEA])", "S", "X"),
            Rule("C[IEY]", "S"),
            Rule("C(?: [CQG]|C(?![EI]))?", "K"),
        ],
        "\xc7": [Rule(".", "S")],
        "D": [Rule("DG[IEY]", "J"), Rule("DG", "TK"), Rule("D[TD]?", "T")],
        "F": [Rule("FF?", "F")],
        "G": [
            Rule("^G(?=N)", ""),
            Rule("^GH(?=I)", "J"),
            Rule(f"(?<!{_VOWEL})GH", "K"),
            Rule("(?:(?<=[BHD].)|(?<=[BHD]..)|(?<=[BH]...))GH", ""),
            Rule("(?<=[CGLRT].U)GH", "F"),
            Rule("(?<=I)GH", ""),
            Rule("GH", "K"),
            Rule(f"(?<=^{_VOWEL})GN", "KN", "N", _NOT_SLAVIC),
            Rule("GN(?!EY)", "N", "KN", _NOT_SLAVIC),
            Rule("GN", "KN"),
            Rule("GL(?=I)", "KL", "L", _NOT_SLAVIC),
            Rule("^G(?=Y|E[SPBLYIR]|I[BLNE]).", "K", "J"),
            Rule("(?<![EI])GE(?=R)|(?<![EIRO])GY", "K", "J", "(?![DRM]ANGER)"),
            Rule("G[EIY]|(?<=[AO])GG(?=I)", "K", word=_GERMANIC),
            Rule("GE(?=T)", "K"),
            Rule(f"GI(?=ER{_BLANK})", "J"),
            Rule("G[EIY]|(?<=[AO])GG(?=I)", "J", "K"),
            Rule("GG?", "K"),
        ],
        "H": [Rule(f"(?<![^AEIOUY])H{_VOWEL}", "H")],
        "J": [
            Rule("J", "H", word="SAN "),
            Rule(f"^J(?=OSE{_BLANK})", "H"),
            Rule("J(?=OSE)", "J", "H"),
            Rule("^JJ?", "J", "A"),
            Rule(f"(?<={_VOWEL})J(?=[AO])", "J", "H", _NOT_SLAVIC),
            Rule(r"J\Z", "J", ""),
            Rule("(?<![SKL])J(?![LTKSNMBZ])J?", "J"),
            Rule("JJ", ""),
        ],
        "K": [Rule("^K(?=N)", ""), Rule("KK?", "K")],
        "L": [
            Rule(r"(?<=I)LL(?=[OA]\Z)|(?<=A)LL(?=E\Z)", "L", ""),
            Rule("(?<=A)LL(?=E)", "L", "", r".*[AO]S?\Z"),
            Rule("LL?", "L"),
        ],
        "M": [Rule(r"(?<=U)MB(?=\Z|ER)|MM?", "M")],
        "N": [Rule("NN?", "N")],
        "\xd1": [Rule(".", "N")],
        "P": [Rule("^P(?=[NS])", ""), Rule("PH", "F"), Rule("P[PB]?", "P")],
        "Q": [Rule("QQ?", "K")],
        "R": [Rule(r"(?<=IE)(?<!M[EA]IE)R\Z", "", "R", _NOT_SLAVIC), Rule("RR?", "R")],
        "S": [
            Rule("(?<=[IY])S(?=L)", ""),
            Rule("^S(?=UGAR)", "X", "S"),
            Rule("SH(?=EIM|OEK|OL[MZ])", "S"),
            Rule("SH", "X"),
            Rule("SI[OA]", "S", word=_SLAVIC),
            Rule("SI[OA]|^S(?=[MNLW])|SZ", "S", "X"),
            Rule("SCH(?=E[RN])", "X", "SK"),
            Rule("SCH(?=OO|UY|E[DM])", "SK"),
            Rule("^SCH(?![AEIOUYW])", "X", "S"),
            Rule("SCH", "X"),
            Rule("SC[IEY]", "S"),
            Rule("SC.?", "SK"),
            Rule(r"(?<=[AO]I)S\Z", "", "S"),
            Rule("SS?", "S"),
        ],
        "T": [
            Rule("TIO(?=N)|TIA|TCH", "X"),
            Rule("TH(?=[OA]M)", "T"),
            Rule("TH|TT(?=H)", "T", word=_GERMANIC),
            Rule("TH|TT(?=H)", "0", "T"),
            Rule("T[TD]?", "T"),
        ],
        "V": [Rule("VV?", "F")],
        "W": [
            Rule("^W(?=R)", ""),
            Rule("WR", "R"),
            Rule("^WI[CT]Z", "ATS", "FFX"),
            Rule(f"^W(?={_VOWEL})", "A", "F"),
            Rule("^W(?=H)", "A"),
            Rule(rf"(?<={_VOWEL})W\Z|(?<=[EO])W(?=SK[IY])", "", "F"),
            Rule("W", "", "F", "SCH"),
            Rule("WI[CT]Z", "TS", "FX"),
        ],
        "X": [Rule("^X", "S"), Rule(r"(?<=[AO]U)X\Z", ""), Rule("X[CX]?", "KS")],
        "Z": [
            Rule("ZH", "J"),
            Rule("ZZ(?=[OIA])", "S", "TS"),
            Rule("(?<=[^T])ZZ?", "S", "TS", _SLAVIC),
            Rule("ZZ?", "S"),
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
