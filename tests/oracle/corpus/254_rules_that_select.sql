-- A simple query gets the rows of the SELECTs among its rules' actions, unless it has RETURNING.
create table echoed (id int primary key, note varchar(5));
create rule echo as on insert to echoed do also select new.id as n, new.note;
insert into echoed values (1, 'a'), (2, 'b');
insert into echoed values (3, 'c') returning note;
insert into echoed select 4, 'd' where false;
create rule tell as on update to echoed do also select pg_notify('echoed', old.note);
update echoed set note = 'x' where id = 1;
create rule kept as on delete to echoed where old.id > 1 do instead select old.note;
delete from echoed where id < 3;
do $$ begin insert into echoed values (5, 'e'); end $$;
select * from echoed order by id;
drop table echoed;
