"""The statements of TPC-C's transactions. Clients and routines run the same texts."""

from bench.tpcc.schema import DISTRICT_NOTES

_CUSTOMER = "c_w_id = $1 AND c_d_id = $2 AND c_id = $3"
_DISTRICT = "d_w_id = $1 AND d_id = $2"
_LINES = "ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id = $3"
_NOTE = " ".join(f"WHEN {n} THEN {name}" for n, name in enumerate(DISTRICT_NOTES, 1))

# New order

WAREHOUSE_TAX = "SELECT w_tax FROM warehouse WHERE w_id = $1"
DISCOUNT = f"SELECT c_discount, c_last, c_credit FROM customer WHERE {_CUSTOMER}"
NUMBER_ORDER = f"""UPDATE district SET d_next_o_id = d_next_o_id + 1 WHERE {_DISTRICT}
    RETURNING d_next_o_id - 1, d_tax"""
ADD_ORDER = "INSERT INTO orders VALUES ($1, $2, $3, $4, localtimestamp, NULL, $5, $6)"
QUEUE_ORDER = "INSERT INTO new_order VALUES ($1, $2, $3)"
ITEM = "SELECT i_price, i_name, i_data FROM item WHERE i_id = $1"
TAKE_STOCK = f"""UPDATE stock
    SET s_quantity = s_quantity - $3 + CASE WHEN s_quantity - $3 < 10 THEN 91 ELSE 0 END,
        s_ytd = s_ytd + $3, s_order_cnt = s_order_cnt + 1, s_remote_cnt = s_remote_cnt + $4
    WHERE s_w_id = $1 AND s_i_id = $2
    RETURNING CASE $5::int {_NOTE} END AS note, s_quantity, s_data"""
ADD_LINE = "INSERT INTO order_line VALUES ($1, $2, $3, $4, $5, $6, NULL, $7, $8, $9)"

# Payment

PAY_WAREHOUSE = """UPDATE warehouse SET w_ytd = w_ytd + $2 WHERE w_id = $1
    RETURNING w_name, w_street_1, w_street_2, w_city, w_state, w_zip"""
PAY_DISTRICT = f"""UPDATE district SET d_ytd = d_ytd + $3 WHERE {_DISTRICT}
    RETURNING d_name, d_street_1, d_street_2, d_city, d_state, d_zip"""
NAMESAKES = """SELECT c_id FROM customer WHERE c_w_id = $1 AND c_d_id = $2 AND c_last = $3
    ORDER BY c_first"""
CHARGE = f"""UPDATE customer
    SET c_balance = c_balance - $4, c_ytd_payment = c_ytd_payment + $4,
        c_payment_cnt = c_payment_cnt + 1
    WHERE {_CUSTOMER}
    RETURNING c_credit, c_balance, c_first, c_middle, c_last, c_street_1, c_street_2, c_city,
        c_state, c_zip, c_phone, c_since, c_credit_lim, c_discount"""
NOTE_BAD_CREDIT = f"UPDATE customer SET c_data = left($4 || c_data, 500) WHERE {_CUSTOMER}"
ADD_HISTORY = "INSERT INTO history VALUES ($1, $2, $3, $4, $5, localtimestamp, $6, $7)"

# Order status

BALANCE = f"SELECT c_balance, c_first, c_middle, c_last FROM customer WHERE {_CUSTOMER}"
LAST_ORDER = """SELECT o_id, o_entry_d, o_carrier_id FROM orders
    WHERE o_w_id = $1 AND o_d_id = $2 AND o_c_id = $3 ORDER BY o_id DESC LIMIT 1"""
LINES = f"""SELECT ol_amount, ol_i_id, ol_supply_w_id, ol_quantity, ol_delivery_d FROM order_line
    WHERE {_LINES}"""

# Delivery

OLDEST_ORDER = """SELECT no_o_id FROM new_order WHERE no_w_id = $1 AND no_d_id = $2
    ORDER BY no_o_id LIMIT 1 FOR UPDATE"""
UNQUEUE_ORDER = "DELETE FROM new_order WHERE no_w_id = $1 AND no_d_id = $2 AND no_o_id = $3"
SET_CARRIER = """UPDATE orders SET o_carrier_id = $4 WHERE o_w_id = $1 AND o_d_id = $2 AND o_id = $3
    RETURNING o_c_id"""
DELIVER_LINES = f"UPDATE order_line SET ol_delivery_d = localtimestamp WHERE {_LINES}"
ORDER_TOTAL = f"SELECT sum(ol_amount) FROM order_line WHERE {_LINES}"
BILL = f"""UPDATE customer SET c_balance = c_balance + $4, c_delivery_cnt = c_delivery_cnt + 1
    WHERE {_CUSTOMER}"""

# Stock level

NEXT_ORDER = f"SELECT d_next_o_id FROM district WHERE {_DISTRICT}"
LOW_STOCK = """SELECT count(DISTINCT s_i_id) FROM order_line JOIN stock ON s_i_id = ol_i_id
    WHERE ol_w_id = $1 AND ol_d_id = $2 AND ol_o_id < $3 AND ol_o_id >= $3 - 20
        AND s_w_id = $1 AND s_quantity < $4"""
