-- UPDATE, DELETE and MERGE of tables with partitions or child tables.
-- @exact
create table task (id int, stage int, cost int check (cost >= 0), primary key (id, stage)) partition by range (stage);
create table task_new partition of task for values from (0) to (10);
create table task_open (cost int, stage int not null, id int not null, constraint task_cost_check check (cost >= 0)) partition by range (id);
create table task_open_low partition of task_open for values from (0) to (5);
create table task_open_high partition of task_open (check (cost < 100)) for values from (5) to (50);
alter table task attach partition task_open for values from (10) to (20);
insert into task select n, 1, n from generate_series(1, 8) n;
create view task_places as select tableoid::regclass::text as place, * from task;
-- Rows move, and are not met again
update task set stage = stage + 10, cost = cost + 1 where id % 2 = 0 returning tableoid::regclass::text, *;
update task set stage = stage + 1;
update task set cost = 50 where id = 6 and stage = 12 returning tableoid::regclass::text, *;
update task set stage = 3 where id = 6 and stage = 12 returning tableoid::regclass::text, *;
delete from task where id = 8 and stage = 12 returning tableoid::regclass::text, *;
update task set cost = -1 where id = 2 and stage = 12;
update task set stage = 20 where id = 1;
update task set stage = 15, cost = 500 where id = 7;
update task set id = 2, stage = 12 where id = 1;
update task_new set stage = 15, cost = -1 where id = 1;
update task_open set stage = 1 where id = 2;
update task_open set id = 9 where id = 2 returning tableoid::regclass::text, *;
update only task set cost = 0;
delete from only task;
-- With other tables
update task set stage = 19, cost = v.c from (values (1, 7), (1, 7), (4, 8)) v (i, c) where id = v.i;
with gone as (delete from task using (values (3), (9)) v (i) where id = i returning task.tableoid::regclass::text as place, id) select * from gone order by id;
with moved as (update task set stage = 0 where stage = 19 returning id) insert into task select id + 20, 10, 0 from moved;
select * from task_places order by id;
merge into task using (values (1, 15), (4, null), (5, 2), (30, 11), (31, 1)) v (i, s) on id = i when matched and s is null then delete when matched then update set stage = s when not matched then insert values (i, s, 0);
merge into task using (values (1), (1)) v (i) on id = i when matched then update set stage = 2;
merge into task using (values (60)) v (i) on id = i when not matched then insert values (i, 12, 0);
select * from task_places order by id;
-- Cursors
begin;
declare walker cursor for select id from task where id in (1, 5) for update;
fetch walker;
update task set cost = 70 where current of walker returning id;
update task_open set cost = 71 where current of walker returning id;
fetch walker;
delete from task where current of walker returning id;
rollback;
-- Views and rules
create view cheap as select cost, id, stage from task where cost < 10 with check option;
insert into cheap values (3, 40, 12) returning *;
insert into cheap values (30, 41, 12);
update cheap set stage = 5, cost = 30 where id = 40;
update cheap set stage = 5 where id = 40 returning *;
create table task_log (id int, stage int);
create rule logged as on update to task do also insert into task_log values (old.id, new.stage);
update task set stage = 13 where id = 40;
select * from task_log;
-- Heirs keep their rows, and what is their own
create table vehicle (name text, wheels int);
create table lorry (load int default 5, axles int generated always as (wheels / 2) stored, check (wheels >= 4)) inherits (vehicle);
create table cart (wheels int, driver text, name text);
alter table cart inherit vehicle;
insert into vehicle values ('any', 1);
insert into lorry values ('big', 6);
insert into cart values (2, 'Jo', 'small');
update vehicle set wheels = wheels + 2 returning tableoid::regclass::text, *;
update vehicle set wheels = 3;
update only vehicle set name = upper(name) returning *;
merge into vehicle using (values ('big', 10), ('new', 0)) v (n, w) on name = n when matched then update set wheels = w when not matched then insert values (n, w);
select * from lorry;
select * from cart;
create view own_vehicle as select * from only vehicle;
delete from own_vehicle where wheels > 0 returning name;
delete from vehicle where wheels < 5 returning tableoid::regclass::text, name;
-- Foreign keys follow a row that moves, and move rows themselves
create table shelf (id int primary key) partition by range (id);
create table shelf_low partition of shelf for values from (0) to (10);
create table shelf_high partition of shelf for values from (10) to (20);
create table box (shelf_id int references shelf on update cascade on delete cascade, label text) partition by range (shelf_id);
create table box_low partition of box for values from (0) to (5);
create table box_high partition of box for values from (5) to (20);
insert into shelf values (1), (2);
insert into box values (1, 'a'), (2, 'b');
update shelf set id = 11 where id = 1;
select tableoid::regclass::text, * from box order by label;
update box set shelf_id = 12;
