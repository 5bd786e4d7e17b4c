"""JSON documents that compress about as well as those of applications do."""

import json
from random import Random

_WORDS = (
    *("steel", "oak", "linen", "wool", "glass", "copper", "travel", "garden", "kitchen"),
    *("office", "compact", "large", "classic", "folding", "lamp", "chair", "kettle", "blanket"),
    *("basket", "mirror", "shelf", "bottle", "jacket", "notebook", "charger", "cushion", "planter"),
)


def order_document(byte_count: int, seed: int = 1) -> str:
    """Return an order with so many lines that its text has about this length."""
    chance, lines, length = Random(seed), [], 0
    while length < byte_count - 150:
        lines.append(
            {
                "id": chance.randrange(10**6),
                "sku": f"SKU-{chance.randrange(5000):05}",
                "name": " ".join(chance.choices(_WORDS, k=3)),
                "price": round(chance.uniform(1, 500), 2),
                "quantity": chance.randint(1, 9),
                "status": chance.choice(("new", "paid", "shipped")),
                "tags": chance.sample(("red", "blue", "sale", "gift", "new"), 2),
                "in_stock": chance.random() < 0.8,
            }
        )
        length += len(json.dumps(lines[-1])) + 2
    return json.dumps({"kind": "order", "number": seed, "lines": lines})
